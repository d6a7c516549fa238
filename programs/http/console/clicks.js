// Ignores the second click of a double click, because the first may have put another row or dialog
// in the same place. The same applies to a second Enter key after the focus has moved.

/* Longer than the double click of most systems, which is 500 ms. */
const AGAIN_MS = 700;
const AGAIN_PX = 16;

export function ignoreSecondClicks() {
  let last = null, isSecond = false, enter = null;
  const ignore = (event) => {
    event.preventDefault();
    event.stopPropagation();
  };
  addEventListener("mousedown", (event) => {
    // Each click on the theme's button selects the next theme.
    isSecond = event.button === 0 && last !== null && event.target.id !== "theme"
      && (event.detail > 1 || event.timeStamp - last.at < AGAIN_MS)
      && Math.hypot(event.clientX - last.x, event.clientY - last.y) < AGAIN_PX;
    // On the same element, the browser may still select a word.
    if (isSecond && event.target !== last.target) ignore(event);
    last = { at: event.timeStamp, x: event.clientX, y: event.clientY, target: event.target };
  }, true);
  addEventListener("mouseup", (event) => { if (last) last.at = event.timeStamp; }, true);
  // A click that a key has caused has no detail.
  addEventListener("click", (event) => { if (isSecond && event.detail) ignore(event); }, true);
  addEventListener("keydown", (event) => {
    if (event.key !== "Enter" || event.target.nodeName === "TEXTAREA") {
      enter = last = null;
      return;
    }
    if (event.repeat || (event.timeStamp - enter?.at < AGAIN_MS && event.target !== enter.target))
      ignore(event);
    else enter = { at: event.timeStamp, target: event.target };
  }, true);
}
