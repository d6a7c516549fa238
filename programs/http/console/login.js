// Prompts for a login, and removes everything that a login has seen when it ends.

import { checkLogin } from "./api.js";
import { closeDialogs, field, openDialog } from "./dialog.js";
import { el } from "./dom.js";
import { forgetSamples } from "./samples.js";
import { beginSignIn, findProvider, finishSignIn, renewToken } from "./signin.js";

let signInProblem = await finishSignIn().then(() => null, (error) => error.message);

/* Starts the console again with this token or none. Requests that wait for the result never
 * continue, so that no change of the previous user runs as the next one. */
function restart(token = null, name = null) {
  forgetSamples();
  sessionStorage.clear();
  if (token) sessionStorage.setItem("token", token);
  if (name) sessionStorage.setItem("user", name);
  closeDialogs();
  document.body.replaceChildren();
  location.reload();
  return new Promise(() => {});
}

export function signOut() {
  restart();
}

/* Resolves to { token, name }, or to null if the user declines. */
async function prompt(text) {
  const provider = await findProvider();
  const problem = el("p.bad", { role: "alert" }, signInProblem ?? "");
  signInProblem = null;
  const onclick = () => beginSignIn(provider).catch((error) => {
    problem.textContent = error.message;
  });
  const secret = el("input", { type: "password", required: true, autocomplete: "off" });
  const user = el("input", { type: "text", autocomplete: "username", autocapitalize: "off" });
  let given = null;
  const submit = async () => {
    const bytes = new TextEncoder().encode(`${user.value.trim()}:${secret.value}`);
    const token = user.value.trim() ? `Basic ${btoa(String.fromCharCode(...bytes))}`
      : secret.value.trim();
    const { name } = await checkLogin(token).catch((error) => {
      throw error.status === 401 ? new Error(`Cannot sign in: ${error.message}.`) : error;
    });
    given = { token, name };
  };
  const isGiven = await openDialog("Sign in", [
    el("p.kept", {}, text),
    provider && el("p", {}, el("button.main", { type: "button", onclick }, "Use single sign-on")),
    provider && problem,
    field("User", user, "Not needed with a token."),
    field("Token or password", secret, "It is stored until you close this tab."),
  ], "Continue", submit, false, true);
  return isGiven ? given : null;
}

/* For onTokenWanted(). Only the same user gets back to the page and its open dialog. */
export async function askForToken(why, wasRejected) {
  const renewed = await renewToken(why);
  if (renewed) return renewed;
  if (wasRejected) {
    forgetSamples();
    document.body.classList.add("locked");
  }
  const given = await prompt(wasRejected ? `Your login is no longer valid: ${why}.`
    : "This server requires a login.");
  if (wasRejected && (!given || given.name !== sessionStorage.getItem("user")))
    return restart(given?.token, given?.name);
  document.body.classList.remove("locked");
  if (given) sessionStorage.setItem("user", given.name);
  return given?.token ?? null;
}
