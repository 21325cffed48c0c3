// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether this site announces the anycast address, from the result of each round of
 * self-tests. A site is one of the servers that share the address.
 *
 * A server that answers no queries is withdrawn at once, since queries to it are lost. A server
 * that answers with problems, or is drained, is withdrawn only while enough other sites are
 * announced: the test itself may be wrong, and then it is wrong at all sites. One that
 * answers at only some of its addresses is withdrawn unless it is the very last site, where that
 * would lose the other addresses too.
 *
 * Invariants
 *   N1  A server turns unhealthy only after a problem has lasted for `downMs`.
 *   N2  After a problem the server has to work for `upMs`.
 *   N3  Two sites never withdraw working servers at the same time: each has its own turns on the
 *       common clock, and counts the other sites at the beginning of its turn.
 *   N4  A server that works, or did, is announced again when too few others are left.
 */

/** The result of a round of tests. */
export interface Finding {
  /**
   * sound: all answers are right. faulty: some answers are missing or wrong. partial: some of the
   * addresses do not answer at all. dead: no address answers.
   */
  readonly kind: "sound" | "faulty" | "partial" | "dead";
  readonly reason: string;
}

/** The state that an operator has forced on this server (src/steering/planning/forced.ts). */
export type Forced = "draining" | "down" | "up" | null;

export interface Rules {
  /** How long a healthy server must fail tests to turn unhealthy. */
  readonly downMs: number;
  /** How long an unhealthy server must pass all tests to turn healthy. */
  readonly upMs: number;
  /**
   * How many other sites must be announced before this one withdraws a server that answers at all
   * its addresses, and is not forced down.
   */
  readonly keepAnnounced: number;
}

/** The state between rounds. Times are of one monotonic clock, in milliseconds. */
export interface AnnouncementState {
  readonly announced: boolean;
  /** Whether the server counts as healthy, after the delays `downMs` and `upMs`. */
  readonly isWell: boolean;
  /** Whether it has been healthy at any time since the start. */
  readonly wasWell: boolean;
  /** Times of the first and the last failed round of the latest problem; null if there was none. */
  readonly trouble: { readonly from: number; readonly to: number } | null;
}

export interface Decision {
  readonly announced: boolean;
  readonly reason: string;
}

/** Two good rounds end a problem that has not yet lasted for `downMs` (N1). */
const CALM_MS = 2500;

/** The state at the start. An existing route is kept as long as the server has no problem. */
export function createAnnouncementState(announced: boolean, now: number): AnnouncementState {
  const trouble = announced ? null : { from: now, to: now };
  return { announced, isWell: announced, wasWell: announced, trouble };
}

/**
 * Updates the server's health with the result of a round. It turns unhealthy after `downMs` (N1),
 * and healthy after `upMs` (N2).
 */
export function updateSiteHealth(
  site: AnnouncementState,
  { kind }: Finding,
  now: number,
  rules: Rules,
): AnnouncementState {
  const { trouble } = site;
  if (kind === "sound") {
    const isWell = site.isWell || trouble === null || now - trouble.to >= rules.upMs;
    return { ...site, isWell, wasWell: site.wasWell || isWell };
  }

  const isSameProblem = trouble !== null && now - trouble.to <= CALM_MS;
  const from = isSameProblem ? trouble.from : now;
  const isWell = site.isWell && now - from < rules.downMs;
  return { ...site, isWell, trouble: { from, to: now } };
}

/** Whether this site should withdraw the address, if enough other sites are announced. */
export function wantsToLeave({ isWell }: AnnouncementState, forced: Forced): boolean {
  return forced === "draining" || (forced !== "up" && !isWell);
}

/**
 * Decides whether to announce. `others` is the number of other announced sites, or infinite if this
 * one decides alone. It only matters if `wantsToLeave` is true.
 */
export function decideAnnouncement(
  site: AnnouncementState,
  finding: Finding,
  { forced, others, isOwnTurn }: { forced: Forced; others: number; isOwnTurn: boolean },
  { keepAnnounced }: Rules,
): Decision {
  const { announced, isWell, wasWell } = site;
  if (forced === "down") return { announced: false, reason: "forced down" };
  if (!isWell && finding.kind === "dead") return { announced: false, reason: finding.reason };
  if (!wantsToLeave(site, forced)) return { announced: true, reason: finding.reason };

  const why = describeWhyLeaving(finding, forced);
  // A server that is silent at some addresses leaves as soon as one other site is announced.
  const hasEnoughOthers = others >= (!isWell && finding.kind === "partial" ? 1 : keepAnnounced);
  const othersText = `${others} other ${others === 1 ? "site is" : "sites are"} announced`;
  const staysText = `but this site is not withdrawn, because only ${othersText}`;

  if (announced) {
    if (hasEnoughOthers && isOwnTurn) return { announced: false, reason: why };
    const whyNotWithdrawn = hasEnoughOthers
      ? "but sites withdraw one at a time, and this one waits for its turn"
      : staysText;
    return { announced: true, reason: `${why}, ${whyNotWithdrawn}` };
  }

  // The site is withdrawn, and wants to stay so. It returns if too few others are announced,
  // provided that its server passes the tests or was once healthy (N4).
  const canReturn = finding.kind === "sound" || wasWell;
  if (hasEnoughOthers || !canReturn) return { announced: false, reason: why };
  return { announced: true, reason: `${why}, ${staysText}` };
}

function describeWhyLeaving({ kind, reason }: Finding, forced: Forced): string {
  if (forced === "draining") return "drained";
  return kind === "sound"
    ? "healthy again, but not yet for as long as node.anycast.upSecs requires"
    : reason;
}

/**
 * Length of a turn in milliseconds. A site starts to query the others only in the first half. Their
 * answers take up to 0.8 s, and the rest allows for clock skew.
 */
const TURN_MS = 4000;

/**
 * Whether the site may withdraw at this UNIX time, given the `names` of all sites. Sites take
 * turns, so that no two withdraw at once (N3).
 */
export function isOwnTurn(names: readonly string[], siteName: string, unixMs: number): boolean {
  const sorted = names.toSorted((a, b) => (a < b ? -1 : 1));
  const turn = Math.floor(unixMs / TURN_MS) % sorted.length;
  return sorted[turn] === siteName && unixMs % TURN_MS < TURN_MS / 2;
}
