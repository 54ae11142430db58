// @ts-check
// The pages work without this script, except for the live view. All HTML that it inserts comes from the
// server's templates.
"use strict";

const root = document.documentElement;
root.dataset.theme = localStorage.getItem("theme") ?? "";

/** @param {string} id @returns {HTMLElement} */
const element = (id) => /** @type {HTMLElement} */ (document.getElementById(id));

/** @returns {void} */
function switchTheme() {
  const dark = root.dataset.theme ? root.dataset.theme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  localStorage.setItem("theme", (root.dataset.theme = dark ? "light" : "dark"));
}

/** Selects the command beside a button, and copies it. Browsers offer the clipboard only with TLS or on localhost.
 * @param {Element} button @returns {void} */
function copy(button) {
  const code = /** @type {Element} */ (button.previousElementSibling);
  getSelection()?.selectAllChildren(code);
  navigator.clipboard?.writeText(code.textContent ?? "").then(() => {
    getSelection()?.removeAllRanges();
    button.textContent = "Copied";
  });
}

/** Where the pointer is in the window, or null if it has left. */
let pointer = /** @type {{x: number, y: number} | null} */ (null);

/** Lets each plot's caption show the values under the pointer, or else the latest ones.
 * @returns {void} */
function showValues() {
  for (const plot of /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll(".plot"))) {
    const part = (/** @type {string} */ selector) => /** @type {Element} */ (plot.querySelector(selector));
    const box = part("svg").getBoundingClientRect();
    const at = pointer ?? { x: -1, y: -1 };
    const inside = at.x >= box.left && at.x <= box.right && at.y >= box.top && at.y <= box.bottom;
    if (!inside && !part(".when").textContent) continue;
    const wanted = inside ? (1000 * (at.x - box.left)) / box.width : 1001;
    /** @type {[number, string, ...string[]][]} */
    const points = JSON.parse(plot.dataset.points ?? "");
    const [x, time, ...values] = points.reduce((a, b) => (Math.abs(b[0] - wanted) < Math.abs(a[0] - wanted) ? b : a));
    part(".when").textContent = inside ? "at " + time : "";
    part(".cursor").setAttribute("d", inside ? `M${x} 0V100` : "M0 0");
    plot.querySelectorAll(".series b").forEach((shown, i) => (shown.textContent = values[i]));
  }
}

/** Repeats the page's request. The content stays while the user selects text in it.
 * @param {HTMLElement} main @returns {Promise<void>} */
async function refresh(main) {
  try {
    if (!document.hidden) {
      const answer = await fetch(location.pathname + location.search, { signal: AbortSignal.timeout(20000) });
      const fresh = new DOMParser().parseFromString(await answer.text(), "text/html").querySelector("main");
      element("stale").hidden = fresh !== null;
      for (const { id } of main.querySelectorAll("details[id][open]")) {
        fresh?.querySelector("#" + id)?.setAttribute("open", "");
      }
      if (fresh && !getSelection()?.toString()) main.replaceChildren(...fresh.childNodes);
      showValues();
      if (answer.status === 401) return; // each further request would count as a wrong password
    }
  } catch {
    element("stale").hidden = false;
  }
  setTimeout(refresh, 1000 * Number(main.dataset.refresh), main);
}

/** Shows the live view's changes, the newest first.
 * @param {HTMLElement} rows @returns {void} */
function follow(rows) {
  const mostRows = 300;
  /** @type {EventSource | null} */
  let source = null;
  /** @param {string} state @param {string} level @param {string} remark */
  const show = (state, level, remark) => {
    Object.assign(element("state"), { textContent: state, className: "badge " + level });
    Object.assign(element("remark"), { textContent: remark, hidden: !remark });
    element("pause").textContent = source ? "Pause" : "Resume";
  };
  // It doesn't reconnect by itself, because the changes in between would be missing without a sign.
  /** @param {string} state @param {string} level @param {string} remark */
  const stop = (state, level, remark) => {
    source?.close();
    source = null;
    show(state, level, remark + " Changes until you resume aren't shown.");
  };
  const start = () => {
    source = new EventSource(rows.dataset.stream + location.search);
    show("connecting", "unknown", "");
    source.onerror = () => stop("disconnected", "critical", "The connection to the placement driver has ended.");
    source.onmessage = (message) => {
      /** @type {{rows?: string[], live: boolean, skipped: number, error?: string}} */
      const update = JSON.parse(message.data);
      if (update.error) return stop("stopped", "critical", update.error + ".");
      if (update.rows) rows.insertAdjacentHTML("afterbegin", update.rows.reverse().join(""));
      while (rows.children.length > mostRows) rows.lastElementChild?.remove();
      element("nothing").hidden = rows.children.length > 0;
      const skipped = `${update.skipped.toLocaleString("en")} changes came too fast to be shown. Narrow the filter to see all.`;
      show(update.live ? "live" : "connecting", update.live ? "ok" : "unknown", update.skipped ? skipped : "");
    };
  };
  element("pause").onclick = () => (source ? stop("paused", "warning", "") : start());
  start();
}

addEventListener("DOMContentLoaded", () => {
  element("theme").onclick = switchTheme;
  addEventListener("click", ({ target }) => {
    if (target instanceof Element && target.matches("[data-copy]")) copy(target);
  });
  addEventListener("change", ({ target }) => {
    if (target instanceof HTMLSelectElement && target.matches("[data-submit]")) target.form?.submit();
  });
  addEventListener("pointermove", ({ clientX: x, clientY: y }) => {
    pointer = { x, y };
    showValues();
  });
  root.addEventListener("pointerleave", () => {
    pointer = null;
    showValues();
  });
  const main = /** @type {HTMLElement} */ (document.querySelector("main"));
  if (main.dataset.refresh) setTimeout(refresh, 1000 * Number(main.dataset.refresh), main);
  if (document.getElementById("live")) follow(element("live"));
});
