// SPDX-License-Identifier: Apache-2.0
/**
 * Diagnoses why the measuring script in web pages yields no usable latencies, from the requests
 * that browsers send. A flaw is one such mistake in the setup; it becomes a trouble when it is
 * frequent enough (recent.ts).
 *
 * The requests are untrusted. So the texts are fixed, and quote only names, which are cut and
 * reduced to harmless characters.
 */

import { listText } from "../../base/common/list-text.ts";
import type { BrowserRequest } from "../../runtime/http/browser-request.ts";
import { type Symptom, symptomsFromWarnings } from "../../state/documents/symptom.ts";
import { parseAddress, parseLoggedAddress } from "../../steering/geo/prefix.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { type Flaw, RecentRequests, type Threshold } from "./recent.ts";

/**
 * For flaws that affect only some requests: one of several web servers or pages may be wrong, and a
 * page measures only a few POPs.
 */
const SOME: Threshold = { countMin: 5, ratioMin: 0.1 };
/** For flaws that also occur in a correct setup, such as with the users of a VPN. */
const MOST: Threshold = { countMin: 5, ratioMin: 0.5 };
/** For things that are normal in a single report, and wrong only if nearly all have them. */
const ALL: Threshold = { countMin: 20, ratioMin: 0.95 };

const NAME_MAX = 40;
const DETAILS_MAX = 5;
const POPS_NAMED_MAX = 12;
const UNKNOWN_KEY = "unknown ";
const NO_FAILURES_KEY = "no failures";

const SUBJECTS = {
  script: "requests for the script",
  targets: "requests for targets",
  report: "reports",
} as const;

const NEEDS_TOKEN = "send a token of the role `report`, from `azimuth token add`";

/** By the reason for which the API has refused a request. */
const REMEDIES: Readonly<Record<string, string>> = {
  plain: "this port speaks only HTTPS: write https:// in proxy_pass",
  origin: "the web server must remove the header Origin, and must not pass on the page's Host",
  body: "the body is too large",
  rate: "they exceed node.apiAccess.requestsPerSecond: lower data-share",
  token: `the token is wrong, revoked or expired: ${NEEDS_TOKEN}`,
  credentials: `they have no token: ${NEEDS_TOKEN}`,
  role: `their role is too low: ${NEEDS_TOKEN}`,
  rights: `the token is limited to zones: ${NEEDS_TOKEN}`,
};

export interface ReportFacts {
  /** Checksum of the client's network. */
  readonly network: number;
  /** The POPs and CDNs that the browser has measured or could not reach, each once. */
  readonly names: readonly string[];
  /** Those of `names` that do not exist. */
  readonly unknown: readonly string[];
  /** Its times are below the travel time of light. */
  readonly isImpossible: boolean;
  /** The report has no list of failed destinations, not even an empty one. */
  readonly lacksFailures: boolean;
}

export class BrowserWatch {
  readonly #now: () => number;
  /**
   * Flaws of requests, by what is requested: the script, the list of POPs to measure, or the
   * delivery of a report.
   */
  readonly #requests = {
    script: new RecentRequests(),
    targets: new RecentRequests(),
    report: new RecentRequests(),
  };
  /** Flaws in the contents of reports. */
  readonly #contents = new RecentRequests();
  /** Flaws that a page's Content Security Policy causes. */
  readonly #blocks = new RecentRequests();
  /** The text of the latest flaw, for `describeLastSign`. */
  #lastFlaw: string | null = null;
  #hasServedScript = false;

  constructor(now: () => number) {
    this.#now = now;
  }

  noteRequest(request: BrowserRequest, hasNoTargets: boolean): void {
    const flaw = findRequestFlaw(request) ?? (hasNoTargets ? NO_TARGETS_FLAW : null);
    this.#requests[request.part].add(this.#now(), flaw === null ? [] : [flaw]);

    if (flaw !== null) this.#lastFlaw = flaw.text;
    else if (request.part === "script") this.#hasServedScript = true;
  }

  noteReport(facts: ReportFacts): void {
    const flaws = listReportFlaws(facts);
    this.#contents.add(this.#now(), flaws);
    // A report counts as a page that was not blocked.
    this.#blocks.add(this.#now(), []);
    // Flaws with the threshold ALL are normal in a single report, so they give no hint.
    this.#lastFlaw = flaws.find(({ countMin }) => countMin < ALL.countMin)?.text ?? null;
  }

  noteBlocked(pops: readonly string[]): void {
    const flaws = [...new Set(pops.map(quoteName))].map((name) =>
      createFlaw(
        SOME,
        `pages may not request the URL of ${name}: allow it in connect-src of their Content Security Policy, and use https://`,
      ),
    );
    this.#blocks.add(this.#now(), flaws);
    this.#lastFlaw = flaws[0]?.text ?? this.#lastFlaw;
  }

  /** Returns a hint at why no report arrives, from requests that are too few to raise a trouble. */
  describeLastSign(): string | null {
    if (this.#lastFlaw !== null || !this.#hasServedScript) return this.#lastFlaw;
    return "browsers have fetched the script: check the URLs in data-pops or data-url, data-share, the path of the reports, and connect-src of the page";
  }

  listSymptoms({ pops, maps }: Pick<DesiredState, "pops" | "maps">): readonly Symptom[] {
    const lists = [...Object.values(this.#requests), this.#contents, this.#blocks];
    const wantsFailures = maps.some(({ reachability }) => reachability);
    const flaws = lists
      .flatMap((list) => list.listLastingFlaws(this.#now()))
      .filter(({ key }) => wantsFailures || key !== NO_FAILURES_KEY)
      .slice(0, DETAILS_MAX);

    const popIds = pops.map(({ id }) => id);
    const details = flaws.map(({ key, text }) =>
      key.startsWith(UNKNOWN_KEY)
        ? `${text}; the POPs are ${listText(popIds, POPS_NAMED_MAX)}`
        : text,
    );
    return symptomsFromWarnings("browser-reports", details);
  }
}

/** Flaws with the same key are counted together. */
function createFlaw(threshold: Threshold, text: string, key = text): Flaw {
  return { ...threshold, key, text };
}

function quoteName(name: string): string {
  const harmless = name.slice(0, NAME_MAX).replace(/[^\w./-]/g, "?");
  return `"${harmless}${name.length > NAME_MAX ? "…" : ""}"`;
}

function findRequestFlaw(request: BrowserRequest): Flaw | null {
  const { part, status, peer } = request;
  if (status < 400) return isClientProxy(request) ? PROXY_FLAW : null;

  const cause = explainRefusal(request);
  if (cause === null) return null;

  const [threshold, remedy] = cause;
  const sender = peer === "" ? "" : ` from ${peer}`;
  const text = `${SUBJECTS[part]}${sender} get status ${status}: ${remedy}`;
  return createFlaw(threshold, text, remedy);
}

/**
 * Returns the threshold and the remedy for a refused request. Null if the contents of a report are
 * the cause, which `listReportFlaws` handles.
 */
function explainRefusal(request: BrowserRequest): readonly [Threshold, string] | null {
  const { part, status, refusal, client, policy } = request;
  if (refusal !== undefined) return [refusal === "body" ? MOST : SOME, REMEDIES[refusal]!];
  if (part === "report" && (status === 404 || status === 422)) return null;

  if (status >= 500) return [SOME, "the server is too busy or has failed: read its log"];
  if (part !== "script" && parseAddress(client ?? "") === null)
    return [SOME, "`client` is missing or no address: add client=$remote_addr in proxy_pass"];
  if (part !== "targets") return [MOST, "the body or the query is not valid"];

  if (status === 404) return [SOME, `there is no policy ${quoteName(policy ?? "")}`];
  return [SOME, "the query must have `policy` and `client`, and nothing else"];
}

const NO_TARGETS_FLAW = createFlaw(
  MOST,
  "browsers get no POPs to measure: `client` must be an address that the map knows, and the policy must choose POPs by distance or latency",
);

const PROXY_FLAW = createFlaw(
  MOST,
  "`client` is the address of a proxy or CDN, because X-Forwarded-For names another one: set up real_ip in nginx",
);

/** Whether `client` seems to be a proxy: X-Forwarded-For lists addresses, but not that one. */
function isClientProxy({ client, forwardedFor }: BrowserRequest): boolean {
  const named = parseLoggedAddress(client ?? "");
  if (named === null || forwardedFor === undefined) return false;

  const { octets } = named;
  const hops = forwardedFor.split(",").flatMap((hop) => parseLoggedAddress(hop.trim()) ?? []);
  return hops.length > 0 && !hops.some((hop) => Buffer.compare(hop.octets, octets) === 0);
}

function listReportFlaws(facts: ReportFacts): readonly Flaw[] {
  const { network, names, unknown, isImpossible, lacksFailures } = facts;
  const flaws = [...new Set(unknown.map(quoteName))].map((name) =>
    createFlaw(SOME, `reports name ${name}, which does not exist`, UNKNOWN_KEY + name),
  );

  if (isImpossible) {
    const text =
      "reports are ignored, because their times are below the travel time of light: check that each URL leads to its own POP, the location of the POPs, and that `client` is the browser's address";
    flaws.push(createFlaw(MOST, text));
  }
  if (names.length === 1 && unknown.length === 0) {
    const text = `reports measure only ${quoteName(names[0]!)}, so nothing can be compared: check the URLs of the other POPs`;
    flaws.push(createFlaw(ALL, text));
  }
  if (lacksFailures) {
    const text =
      "`reachability` is on, but no report lists failures: add data-failures to the script";
    flaws.push(createFlaw(ALL, text, NO_FAILURES_KEY));
  }

  // Every report gets this flaw, keyed by its network. It reaches the threshold only if nearly all
  // share one network.
  const text =
    "all reports come from one network: `client` must be the browser's address, not that of a proxy";
  return [...flaws, createFlaw(ALL, text, `network ${network}`)];
}
