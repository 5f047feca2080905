// Keeps the page current, filters the list of clusters and copies commands.

const REFRESH_MILLISECONDS = 400;
const TIMEOUT_MILLISECONDS = 10000;

const main = /** @type {HTMLElement} */ (document.querySelector("main"));
const filter = /** @type {HTMLInputElement} */ (
  document.getElementById("filter")
);
/** The markup that each section was created from, before any filtering. */
let shown = Array.from(main.children, (section) => section.outerHTML);
let lastResponse = "";
let isLoading = false;

/** @returns {void} */
function applyFilter() {
  const words = filter.value.toLowerCase().split(/\s+/);
  const rows = main.querySelectorAll("#clusters tbody tr");
  let matches = 0;
  for (const row of rows) {
    const text = (row.textContent ?? "").toLowerCase();
    const isMatch = words.every((word) => text.includes(word));
    row.toggleAttribute("hidden", !isMatch);
    matches += Number(isMatch);
  }
  document.getElementById("unmatched")?.toggleAttribute("hidden", matches > 0);
}

/**
 * Replaces only the sections that differ, so that the others keep their focus and selection.
 * @param {string} page
 * @returns {void}
 */
function show(page) {
  const parsed = new DOMParser().parseFromString(page, "text/html");
  const sections = Array.from(parsed.querySelectorAll("main > *"));
  const markup = sections.map((section) => section.outerHTML);
  const old = Array.from(main.children);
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
}

/** @returns {Promise<string | null>} */
async function load() {
  try {
    const signal = AbortSignal.timeout(TIMEOUT_MILLISECONDS);
    const response = await fetch(location.href, { signal });
    return response.ok ? await response.text() : null;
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
