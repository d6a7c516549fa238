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
 * null, the dialog only shows information. A request cannot be taken back, so the dialog cannot be
 * closed while submit() runs, unless canStop says that it changes nothing. */
export function openDialog(title, parts, action, submit, isDangerous = false, canStop = false) {
  // A double click can ask twice for a dialog that first loads something.
  if ([...document.querySelectorAll("dialog[open] > h2")].some((h) => h.textContent === title))
    return Promise.resolve(false);
  return new Promise((resolve) => {
    const problem = el("p.bad.outcome", { role: "alert" });
    const button = el(isDangerous ? "button.danger" : "button.main", { type: "submit" }, action);
    const cancel = el("button", { type: "button", onclick: () => dialog.close("") },
      action.startsWith("Cancel") ? "Back" : "Cancel");
    const setBusy = (isBusy) => {
      button.disabled = isBusy;
      cancel.disabled = isBusy && !canStop;
      dialog.setAttribute("closedby", cancel.disabled ? "none" : "closerequest");
    };
    const form = el("form", {
      onsubmit: async (event) => {
        event.preventDefault();
        if (button.disabled) return;
        const focused = document.activeElement;
        setBusy(true);
        problem.textContent = "";
        try {
          await submit?.();
          dialog.close("done");
        } catch (error) {
          problem.textContent = error.message;
          if (error.mayBeDone) {
            button.textContent = `${action} again`;
            cancel.textContent = "Close";
          }
          setBusy(false);
          // Another Enter must not repeat a change that may have taken effect.
          (error.mayBeDone ? cancel : focused).focus();
          problem.scrollIntoView({ block: "nearest" });
        }
      },
    }, parts, problem, el("div.buttons", {}, submit && cancel, button));
    const heading = `dialog${++cnt}`;
    const dialog = el("dialog", { "aria-labelledby": heading },
      el("h2", { id: heading }, title), form);
    dialog.addEventListener("cancel", (event) => {
      if (cancel.disabled) event.preventDefault();
    });
    dialog.addEventListener("close", () => {
      dialog.remove();
      resolve(dialog.returnValue === "done");
    });
    document.body.append(dialog);
    dialog.showModal();
  });
}

/* Cancels the dialogs of a page that the user has left. One whose request runs stays. */
export function closeDialogs() {
  for (const dialog of document.querySelectorAll("dialog:not([closedby=none]):not(:has(.kept))"))
    dialog.close("");
}

/* Asks before it calls change(), if there are warnings. Resolves to false if the user declines. */
export async function confirmIfNeeded(title, warnings, action, change) {
  if (warnings.length)
    return openDialog(title, el("ul.warnings", {}, warnings.map((text) => el("li", {}, text))),
      action, change, true);
  await change();
  return true;
}

/* Asks before it calls remove(), and then refreshes the page. */
export async function confirmRemoval(page, noun, name, consequence, remove) {
  if (!await openDialog(`Remove ${noun} ${name}?`, el("p", {}, consequence), `Remove ${noun}`,
    remove, true)) return;
  say(`Removed ${noun} ${name}.`);
  page.refresh();
}
