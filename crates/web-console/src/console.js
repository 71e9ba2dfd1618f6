// Keeps a page of the console current. The pages work without this script, but then do not refresh.

/** The pause between two refreshes, and how long one may take, in milliseconds. */
const PAUSE = 3000;
const TIMEOUT = 20000;

const pause = /** @type {HTMLButtonElement} */ (document.getElementById("pause"));
const stale = /** @type {HTMLElement} */ (document.getElementById("stale"));
const held = /** @type {HTMLElement} */ (document.getElementById("held"));
let paused = false;
/** What the reader has typed and not yet sent, by the name of the field. @type {Map<string, string>} */
const typed = new Map();

/**
 * Why the page must stay as it is.
 * @returns {string | null}
 */
function holdReason() {
  const still = document.getElementById("still");
  if (still) {
    // A runbook does not change either, which needs no words.
    return still.hidden ? still.textContent : "";
  }
  if (paused) {
    return "you have pressed Pause";
  }
  if (document.querySelector("details[open]")) {
    return "a plan is open";
  }
  const isTyping = document.activeElement instanceof HTMLInputElement;
  return !isTyping && String(getSelection() ?? "") !== "" ? "text is selected" : null;
}

/**
 * Shows whether the page is held, and why.
 * @returns {boolean}
 */
function showHold() {
  const reason = holdReason();
  const text = reason ? `Not refreshing: ${reason}` : "";
  if (held.textContent !== text) {
    held.textContent = text;
  }
  held.hidden = !reason;
  return reason !== null;
}

/**
 * The elements from `root` down to one of its descendants.
 * @param {Element} root
 * @param {Element} element
 * @returns {Element[]}
 */
function pathTo(root, element) {
  return element === root || !element.parentElement ? [root] : [...pathTo(root, element.parentElement), element];
}

/**
 * The element of the new content that stands for one of the old. A link may have got another target or another text.
 * @param {Element} element
 * @param {Element} old
 * @param {Element} fresh
 * @returns {Element | undefined}
 */
function counterpart(element, old, fresh) {
  /** @type {(it: Element) => string} */
  const target = (it) => it.getAttribute("href") ?? it.getAttribute("name") ?? it.className;
  /** @type {((it: Element) => string | null)[]} */
  const keys = [(it) => `${target(it)} ${it.textContent}`, target, (it) => it.textContent];
  for (const key of keys) {
    /** @type {(root: Element) => Element[]} */
    const alike = (root) => Array.from(root.querySelectorAll(element.tagName)).filter((it) => key(it) === key(element));
    const found = alike(fresh)[alike(old).indexOf(element)];
    if (found && pathTo(fresh, found).length === pathTo(old, element).length) {
      return found;
    }
  }
  return undefined;
}

/**
 * Gives the first of `kept` the new content. Its descendants in `kept` stay in the document, and so keep the focus.
 * @param {Element[]} kept
 * @param {Element[]} fresh The elements that stand for them.
 * @returns {void}
 */
function updateAround([element, ...below], [source, ...sourcesBelow]) {
  if (element instanceof HTMLInputElement) {
    return;
  }
  element.getAttributeNames().filter((name) => !source.hasAttribute(name)).forEach((name) => element.removeAttribute(name));
  Array.from(source.attributes).forEach(({ name, value }) => element.setAttribute(name, value));
  const children = Array.from(source.childNodes);
  if (below.length === 0) {
    element.replaceChildren(...children);
    return;
  }
  const place = children.indexOf(sourcesBelow[0]);
  Array.from(element.childNodes).filter((child) => child !== below[0]).forEach((child) => child.remove());
  below[0].before(...children.slice(0, place));
  below[0].after(...children.slice(place + 1));
  updateAround(below, sourcesBelow);
}

/**
 * Shows new content. The focus and what was typed stay.
 * @param {Element} fresh
 * @returns {void}
 */
function show(fresh) {
  const old = /** @type {Element} */ (document.querySelector("main"));
  fresh.querySelectorAll("input").forEach((input) => {
    const value = typed.get(input.name);
    if (value !== undefined) {
      input.value = value;
    }
  });
  const focused = document.activeElement;
  const found = focused && old.contains(focused) && counterpart(focused, old, fresh);
  updateAround(found ? pathTo(old, focused) : [old], found ? pathTo(fresh, found) : [fresh]);
}

/**
 * Replaces the content by the present one. If that fails, the old content stays, and is marked.
 * @returns {Promise<void>}
 */
async function refresh() {
  let failed = false;
  try {
    const answer = await fetch(location.href, { signal: AbortSignal.timeout(TIMEOUT) });
    if (answer.redirected) {
      // The login has ended.
      location.assign(answer.url);
      return;
    }
    const content = new DOMParser().parseFromString(await answer.text(), "text/html").querySelector("main");
    failed = content === null;
    if (content && !showHold()) {
      show(content);
    }
  } catch {
    failed = true;
  }
  const time = document.querySelector("time")?.textContent;
  stale.textContent = `This node does not answer. The page shows ${time}. Each other node has a console too.`;
  stale.hidden = !failed;
  document.body.classList.toggle("stale", failed);
}

pause.hidden = false;
pause.addEventListener("click", () => {
  paused = !paused;
  pause.textContent = paused ? "Resume" : "Pause";
  showHold();
});
document.addEventListener("input", ({ target }) => target instanceof HTMLInputElement && typed.set(target.name, target.value));
document.addEventListener("selectionchange", showHold);
document.addEventListener("toggle", showHold, true);
for (;;) {
  showHold();
  await new Promise((resolve) => setTimeout(resolve, PAUSE));
  if (!document.hidden && !showHold()) {
    await refresh();
  }
}

export {};
