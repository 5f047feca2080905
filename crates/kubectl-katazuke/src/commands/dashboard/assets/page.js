// Keeps the page current, filters the list of clusters and copies commands.

const REFRESH_MILLISECONDS = 400;
const TIMEOUT_MILLISECONDS = 10000;

const main = /** @type {HTMLElement} */ (document.querySelector("main"));
const filter = /** @type {HTMLInputElement} */ (
  document.getElementById("filter")
);
/** The markup that each section was created from, before any filtering. */
let shown = Array.from(main.children, (section) => section.outerHTML);
const FOCUSABLE = "a, button, .scroll";
const LEVELS = ["critical", "warning", "notice", "ok"];
let lastResponse = "";
let isLoading = false;

/** @returns {void} */
function applyFilter() {
  const words = filter.value.toLowerCase().split(/\s+/);
  const rows = main.querySelectorAll("#clusters tbody tr");
  let matches = 0;
  for (const row of rows) {
    const cells = Array.from(row.children, (cell) =>
      (cell.textContent ?? "").replace(/Runbook$/, "").toLowerCase(),
    );
    const isMatch = words.every((word) =>
      LEVELS.includes(word)
        ? cells[1] === word
        : cells.some((cell) => cell.includes(word)),
    );
    row.toggleAttribute("hidden", !isMatch);
    matches += Number(isMatch);
  }
  document.getElementById("unmatched")?.toggleAttribute("hidden", matches > 0);
}

/**
 * What identifies a link, a button or a scrolling area, wherever an update moves it.
 * @param {Element} element
 * @returns {string}
 */
function identity(element) {
  const command = element.closest(".command")?.firstChild?.textContent;
  return element.getAttribute("href") ?? command ?? element.className;
}

/**
 * Returns a function that gives the focus to the successor of the element that has it now. If
 * that is gone, the first link of its row gets it, or else the page.
 * @returns {() => void}
 */
function rememberFocus() {
  const focused = document.activeElement;
  if (!focused || !main.contains(focused)) return () => {};
  /** @type {(element: Element) => Element[]} */
  const twins = (element) =>
    Array.from(main.querySelectorAll(FOCUSABLE)).filter(
      (other) => identity(other) === identity(element),
    );
  const position = twins(focused).indexOf(focused);
  const rowLink = focused.closest("tr")?.querySelector("a") ?? focused;
  return () => {
    if (focused.isConnected) return;
    const next = twins(focused)[position] ?? twins(rowLink)[0] ?? main;
    if (next instanceof HTMLElement) next.focus({ preventScroll: true });
  };
}

/**
 * Replaces only the sections that differ, so that the others keep their selection.
 * @param {string} page
 * @returns {void}
 */
function show(page) {
  const parsed = new DOMParser().parseFromString(page, "text/html");
  const sections = Array.from(parsed.querySelectorAll("main > *"));
  const markup = sections.map((section) => section.outerHTML);
  const old = Array.from(main.children);
  const restoreFocus = rememberFocus();
  sections.forEach((section, index) => {
    if (index >= old.length) {
      main.append(section);
    } else if (markup[index] !== shown[index]) {
      const scrolled = old[index].querySelector(".scroll");
      const [left, top] = [scrolled?.scrollLeft ?? 0, scrolled?.scrollTop ?? 0];
      old[index].replaceWith(section);
      section.querySelector(".scroll")?.scrollTo(left, top);
    }
  });
  for (const section of old.slice(sections.length)) section.remove();
  shown = markup;
  applyFilter();
  restoreFocus();
}

/** @returns {Promise<string | null>} */
async function load() {
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MILLISECONDS);
    const response = await fetch(location.href, { signal });
    const isPage = response.ok || response.status === 404;
    return isPage ? await response.text() : null;
  } catch {
    return null;
  }
}

/** @returns {Promise<void>} */
async function refresh() {
  setTimeout(refresh, REFRESH_MILLISECONDS);
  if (document.hidden || isLoading) return;
  isLoading = true;
  const page = await load();
  isLoading = false;
  const banner = document.getElementById("disconnected");
  banner?.toggleAttribute("hidden", page !== null);
  main.classList.toggle("stale", page === null);
  if (page !== null && page !== lastResponse) {
    lastResponse = page;
    show(page);
  }
}

main.addEventListener("click", async ({ target }) => {
  if (!(target instanceof HTMLButtonElement)) return;
  const command = target.previousElementSibling?.textContent ?? "";
  await navigator.clipboard.writeText(command);
  target.textContent = "Copied";
});
filter.addEventListener("input", applyFilter);
applyFilter();
refresh();
