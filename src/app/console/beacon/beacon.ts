// SPDX-License-Identifier: Apache-2.0
/**
 * A script that an operator embeds in web pages. It measures the latency from the visitor's browser
 * to some POPs, and reports it to the server of the page. It is configured by the `data-`
 * attributes of its script element. It stores nothing in the browser, and sends no cookies.
 *
 * With `data-resolver`, the browser also looks up a unique name. The lookup need not succeed: the
 * server only needs to receive the resolver's query. That query must arrive before the report, so
 * the report waits for it.
 *
 * With `data-failures`, the report lists the POPs that could not be reached. Browsers also cancel
 * and delay requests for reasons of their own, such as a hidden page. Then the list is left out, so
 * that no success counts either.
 *
 * A request that the page's Content Security Policy forbids fails like one to a dead POP. The browser
 * announces it by an event, and such a POP is reported as blocked, never as failed.
 */

const POPS_MAX = 3;
/** Requests to each POP. The first opens the connection and is not measured. */
const REQUESTS = 3;
const TIMEOUT_MS = 10_000;
/** The delay after the page has loaded, so that measuring does not slow the page down. */
const START_DELAY_MS = 1000;
/** The event of a violated policy may come after the request has failed. */
const VIOLATION_MS = 250;

/**
 * The `data-` attributes. `pops` lists `id=URL` pairs, separated by spaces. With `url`, a URL that
 * contains `{pop}`, further POPs are fetched from `targets`. The report goes to `send`. `share` is
 * the fraction of page views that measure. `resolver` is the domain of the unique name.
 */
const {
  pops = "",
  url: template = "",
  targets = "/azimuth/targets",
  send = "/azimuth/latencies",
  share = "1",
  resolver = "",
  failures,
} = (document.currentScript as HTMLScriptElement).dataset;

/** Returns the shortest round trip to a URL, in milliseconds. */
async function measureLatency(url: string): Promise<number> {
  let shortestMs = Number.POSITIVE_INFINITY;
  for (let i = 0; i < REQUESTS; i += 1) {
    const startMs = performance.now();
    await fetch(url, {
      mode: "no-cors",
      cache: "no-store",
      credentials: "omit",
      referrerPolicy: "no-referrer",
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    if (i > 0) shortestMs = Math.min(shortestMs, performance.now() - startMs);
  }

  // Rounded to 0.1 ms, and never 0.
  return Math.max(0.1, Math.round(shortestMs * 10) / 10);
}

/**
 * Looks up a random name below `resolver`, and returns its first label once the lookup has ended.
 */
async function lookUpUniqueName(): Promise<string | undefined> {
  if (resolver === "") return undefined;

  const randomCharacter = () => Math.floor(Math.random() * 36).toString(36);
  const name = `u-${Array.from({ length: 16 }, randomCharacter).join("")}`;

  await fetch(`https://${name}.${resolver}/`, {
    mode: "no-cors",
    credentials: "omit",
    referrerPolicy: "no-referrer",
    signal: AbortSignal.timeout(TIMEOUT_MS),
  }).catch(() => undefined);
  return name;
}

/**
 * Returns a function that checks whether the page has stayed visible and online since this call.
 */
function watchPage(): () => boolean {
  let isUndisturbed = navigator.onLine && !document.hidden;
  const disturb = (): void => {
    isUndisturbed = false;
  };

  // Some browsers cancel requests as soon as the user follows a link, long before `pagehide`.
  for (const event of ["offline", "beforeunload", "pagehide"]) addEventListener(event, disturb);
  document.addEventListener("visibilitychange", disturb);

  return () => {
    // Some browsers do not cache a page that has such a listener.
    removeEventListener("beforeunload", disturb);
    return isUndisturbed && navigator.onLine;
  };
}

/**
 * Returns a function that checks whether the page's policy has blocked a request to a URL since
 * this call.
 */
function watchPolicy(): (url: string) => boolean {
  const blockedOrigins = new Set<string>();
  // Browsers may name only the origin. After a redirect they name the first URL.
  const findOrigin = (url: string): string => {
    try {
      return new URL(url, document.baseURI).origin;
    } catch {
      return url;
    }
  };

  addEventListener(
    "securitypolicyviolation",
    ({ blockedURI, disposition, effectiveDirective }) => {
      // The disposition "report" blocks nothing, and `connect-src` is the directive that governs
      // `fetch`.
      if (disposition !== "report" && effectiveDirective === "connect-src")
        blockedOrigins.add(findOrigin(blockedURI));
    },
    true,
  );

  // Browsers also block plain HTTP on a page with HTTPS, and have no event for that.
  const isMixed = (origin: string): boolean =>
    location.protocol === "https:" && origin.startsWith("http:");
  return (url) => blockedOrigins.has(findOrigin(url)) || isMixed(findOrigin(url));
}

function sendReport(report: object): void {
  navigator.sendBeacon(send, new Blob([JSON.stringify(report)], { type: "application/json" }));
}

async function fetchTargets(): Promise<[string, string][]> {
  if (template === "") return [];
  const reply = await fetch(targets, {
    cache: "no-store",
    credentials: "omit",
    signal: AbortSignal.timeout(TIMEOUT_MS),
  });
  const wanted: { pops: string[] } = await reply.json();
  return wanted.pops.map((pop) => [pop, template.split("{pop}").join(pop)]);
}

async function measureAndReport(): Promise<void> {
  // Without `data-failures` the page always counts as disturbed, so that no failures are reported.
  const wasUndisturbed = failures === undefined || failures === "false" ? () => false : watchPage();
  const isBlocked = watchPolicy();
  const nameLookup = lookUpUniqueName();

  // Each pair is split at its first "=", because the URL may contain more.
  const listedPops = pops
    .split(/\s+/)
    .filter((pair) => pair !== "")
    .map((pair) => pair.split(/=(.*)/s) as [string, string]);
  const chosenPops = listedPops.sort(() => Math.random() - 0.5).slice(0, POPS_MAX);
  chosenPops.push(...(await fetchTargets().catch(() => [])));

  const latencies: { pop: string; ms: number }[] = [];
  const missed: [string, string][] = [];
  // POPs are measured in sequence, because parallel requests would slow each other down.
  for (const [pop, url] of chosenPops) {
    const ms = await measureLatency(url).catch(() => null);
    if (ms === null) missed.push([pop, url]);
    else latencies.push({ pop, ms });
  }

  if (missed.length > 0) await new Promise((resolve) => setTimeout(resolve, VIOLATION_MS));
  const blocked = missed.filter(([, url]) => isBlocked(url)).map(([pop]) => pop);
  const failed = missed.filter(([, url]) => !isBlocked(url)).map(([pop]) => pop);
  // Failures are reported only if the page was undisturbed and some POP answered. Otherwise the
  // fault may be the browser's.
  const reachability = wasUndisturbed() && latencies.length > 0 ? { failed } : undefined;

  const name = await nameLookup;
  if (latencies.length + blocked.length > 0 || name !== undefined)
    sendReport({ latencies, name, reachability, ...(blocked.length > 0 && { blocked }) });
}

if (Math.random() < Number(share)) {
  if (document.readyState === "complete") setTimeout(measureAndReport, START_DELAY_MS);
  else addEventListener("load", () => setTimeout(measureAndReport, START_DELAY_MS));
}
