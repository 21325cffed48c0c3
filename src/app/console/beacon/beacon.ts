// SPDX-License-Identifier: Apache-2.0
/**
 * For pages of the operator: measures how long POPs take to answer this browser, and sends that to the
 * server of the page. It keeps nothing in the browser, and sends no cookies.
 *
 * As an option, the browser also looks up a unique name. The lookup need not succeed: the server
 * only needs the query of the resolver. It must have that before the report, so the report waits.
 *
 * As another option, the report lists the POPs that could not be reached. Browsers also cancel and delay
 * requests for reasons of their own. Then the list is left out, so that no success counts either.
 *
 * A request that the page's Content Security Policy forbids fails like one to a dead POP. The browser
 * announces it by an event, and such a POP is reported as blocked, never as failed.
 */

/** POPs of `data-pops` that one page asks. */
const POPS_MAX = 3;
/** The first request opens the connection and does not count. */
const REQUESTS = 3;
const WAIT_MS = 10_000;
/** After the page is there, so that it does not wait for this. */
const AFTER_MS = 1000;
/** The event of a violated policy may come after the request has failed. */
const VIOLATION_MS = 250;

const {
  pops = "",
  url: template = "",
  targets = "/azimuth/targets",
  send = "/azimuth/latencies",
  share = "1",
  resolver = "",
  failures,
} = (document.currentScript as HTMLScriptElement).dataset;

async function measure(url: string): Promise<number> {
  let least = Number.POSITIVE_INFINITY;
  for (let i = 0; i < REQUESTS; i += 1) {
    const since = performance.now();
    await fetch(url, {
      mode: "no-cors",
      cache: "no-store",
      credentials: "omit",
      referrerPolicy: "no-referrer",
      signal: AbortSignal.timeout(WAIT_MS),
    });
    if (i > 0) least = Math.min(least, performance.now() - since);
  }
  return Math.max(0.1, Math.round(least * 10) / 10);
}

/** Asks for a name below `resolver`; gives its first label as soon as the resolver has answered. */
async function askName(): Promise<string | undefined> {
  if (resolver === "") return undefined;
  const chance = () => Math.floor(Math.random() * 36).toString(36);
  const name = `u-${Array.from({ length: 16 }, chance).join("")}`;
  await fetch(`https://${name}.${resolver}/`, {
    mode: "no-cors",
    credentials: "omit",
    referrerPolicy: "no-referrer",
    signal: AbortSignal.timeout(WAIT_MS),
  }).catch(() => undefined);
  return name;
}

/** Returns the function that tells whether the page was visible and online all the time since. */
function watchPage(): () => boolean {
  let isCalm = navigator.onLine && !document.hidden;
  const disturb = (): void => {
    isCalm = false;
  };
  // Some browsers cancel requests as soon as the user follows a link, long before `pagehide`.
  for (const event of ["offline", "beforeunload", "pagehide"]) addEventListener(event, disturb);
  document.addEventListener("visibilitychange", disturb);
  return () => {
    // Some browsers do not cache a page that has such a listener.
    removeEventListener("beforeunload", disturb);
    return isCalm && navigator.onLine;
  };
}

/** Returns the function that tells whether the page's policy has blocked a request to a URL since. */
function watchPolicy(): (url: string) => boolean {
  const origins = new Set<string>();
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
      if (disposition !== "report" && effectiveDirective === "connect-src")
        origins.add(findOrigin(blockedURI));
    },
    true,
  );
  // Browsers also block plain HTTP on a page with HTTPS, and have no event for that.
  const isMixed = (origin: string): boolean =>
    location.protocol === "https:" && origin.startsWith("http:");
  return (url) => origins.has(findOrigin(url)) || isMixed(findOrigin(url));
}

function sendReport(report: object): void {
  navigator.sendBeacon(send, new Blob([JSON.stringify(report)], { type: "application/json" }));
}

/** The POPs that the server wants this browser to measure, with their URLs. */
async function askTargets(): Promise<[string, string][]> {
  if (template === "") return [];
  const reply = await fetch(targets, {
    cache: "no-store",
    credentials: "omit",
    signal: AbortSignal.timeout(WAIT_MS),
  });
  const wanted: { pops: string[] } = await reply.json();
  return wanted.pops.map((pop) => [pop, template.split("{pop}").join(pop)]);
}

async function run(): Promise<void> {
  const wasCalm = failures === undefined || failures === "false" ? () => false : watchPage();
  const isBlocked = watchPolicy();
  const asked = askName();
  const all = pops
    .split(/\s+/)
    .filter((one) => one !== "")
    .map((one) => one.split(/=(.*)/s) as [string, string]);
  const some = all.sort(() => Math.random() - 0.5).slice(0, POPS_MAX);
  some.push(...(await askTargets().catch(() => [])));
  const latencies: { pop: string; ms: number }[] = [];
  const missed: [string, string][] = [];
  // One after the other: at the same time they would slow each other down.
  for (const [pop, url] of some) {
    const ms = await measure(url).catch(() => null);
    if (ms === null) missed.push([pop, url]);
    else latencies.push({ pop, ms });
  }

  if (missed.length > 0) await new Promise((resolve) => setTimeout(resolve, VIOLATION_MS));
  const blocked = missed.filter(([, url]) => isBlocked(url)).map(([pop]) => pop);
  const failed = missed.filter(([, url]) => !isBlocked(url)).map(([pop]) => pop);
  const reachability = wasCalm() && latencies.length > 0 ? { failed } : undefined;
  const name = await asked;
  if (latencies.length > 0 || name !== undefined) sendReport({ latencies, name, reachability });
  // In a report of its own, because servers up to 0.5.0 refuse one with this field.
  if (blocked.length > 0) sendReport({ latencies: [], blocked });
}

if (Math.random() < Number(share)) {
  if (document.readyState === "complete") setTimeout(run, AFTER_MS);
  else addEventListener("load", () => setTimeout(run, AFTER_MS));
}
