// Keeps a page of the console current. The pages work without this script, but then do not refresh.

/** The pause between two refreshes, and how long one may take, in milliseconds. */
const PAUSE = 3000;
const TIMEOUT = 20000;

const pause = /** @type {HTMLButtonElement} */ (document.getElementById("pause"));
const stale = /** @type {HTMLElement} */ (document.getElementById("stale"));
let paused = false;

/**
 * Whether new content would disturb the reader, who types, selects text or reads a plan.
 * @returns {boolean}
 */
function isInUse() {
  if (document.querySelector("details[open]")) {
    return true;
  }
  return paused || document.activeElement instanceof HTMLInputElement || String(getSelection() ?? "") !== "";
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
    if (content && !isInUse()) {
      document.querySelector("main")?.replaceWith(content);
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
});
for (;;) {
  await new Promise((resolve) => setTimeout(resolve, PAUSE));
  // A runbook does not change, and neither does a time that is over.
  if (!document.hidden && !isInUse() && !document.getElementById("still")) {
    await refresh();
  }
}

export {};
