// Modal dialogs. The browser keeps the focus inside a dialog, and Escape closes it.

import { el, say } from "./dom.js";

let cnt = 0;

/* A labeled field. control is an input, select or textarea, and hint is shown below it. */
export function field(text, control, hint = null) {
  control.id ||= `field${++cnt}`;
  if (hint) control.setAttribute("aria-describedby", `${control.id}-hint`);
  return el("div.field", {}, el("label", { for: control.id }, text), control,
    hint && el("p.hint", { id: `${control.id}-hint` }, hint));
}

export function checkbox(text, box) {
  return el("label.check", {}, box, text);
}

/* A button in a table row. `what` distinguishes it from those of other rows for a screen reader. */
export function rowButton(text, what, onclick) {
  return el("button.small", { type: "button", "aria-label": `${text} ${what}`, onclick }, text);
}

/* Shows a form and calls submit() when it is submitted. If submit() throws, the dialog shows the
 * error and stays open. Resolves to true on success and to false if the user cancels. If submit is
 * null, the dialog only shows information. */
export function openDialog(title, parts, action, submit, isDangerous = false) {
  return new Promise((resolve) => {
    const problem = el("p.bad", { role: "alert" });
    const button = el(isDangerous ? "button.danger" : "button.main", { type: "submit" }, action);
    const form = el("form", {
      onsubmit: async (event) => {
        event.preventDefault();
        button.disabled = true;
        problem.textContent = "";
        try {
          await submit?.();
          dialog.returnValue = "done";
          dialog.close("done");
        } catch (error) {
          problem.textContent = error.message;
        }
        button.disabled = false;
      },
    }, parts, problem, el("div.buttons", {},
      submit && el("button", { type: "button", onclick: () => dialog.close("") }, "Cancel"),
      button));
    const heading = `dialog${++cnt}`;
    const dialog = el("dialog", { "aria-labelledby": heading },
      el("h2", { id: heading }, title), form);
    dialog.addEventListener("close", () => {
      dialog.remove();
      resolve(dialog.returnValue === "done");
    });
    document.body.append(dialog);
    dialog.showModal();
  });
}

/* Asks before it calls remove(), and then refreshes the page. */
export async function confirmRemoval(page, noun, name, consequence, remove) {
  if (!await openDialog(`Remove ${noun} ${name}?`, el("p", {}, consequence), `Remove ${noun}`,
    remove, true)) return;
  say(`Removed ${noun} ${name}.`);
  page.refresh();
}
