// SPDX-License-Identifier: Apache-2.0
/**
 * Decides whether the anycast address is announced, from the results of each round.
 *
 * A server that answers no queries is withdrawn at once, since queries to it are lost. A server
 * that answers with problems, or is drained, is withdrawn only while enough other sites are
 * announced: the test itself may be wrong, and then it is wrong at all sites. One that
 * answers at only some of its addresses is withdrawn unless it is the very last site, where that
 * would lose the other addresses too.
 *
 * Invariants
 *   N1  A problem counts when it has lasted for `downMs`. Single good rounds do not end it, since
 *       one stuck thread of many fails only some of the queries.
 *   N2  After a problem the server has to work for `upMs`.
 *   N3  Two sites never withdraw working servers at the same time: each has its own turns on the
 *       common clock, and counts the other sites at the beginning of its turn.
 *   N4  A server that works, or did, is announced again when too few others are left.
 */

/** The result of a round of tests. */
export interface Finding {
  /**
   * dead: nobody gets an answer. partial: nobody gets one at some of the addresses. faulty: some
   * answers are missing or wrong.
   */
  readonly kind: "sound" | "faulty" | "partial" | "dead";
  readonly reason: string;
}

/** The state that an operator has forced on this server (src/steering/planning/forced.ts). */
export type Forced = "draining" | "down" | "up" | null;

export interface Rules {
  readonly downMs: number;
  readonly upMs: number;
  readonly keepAnnounced: number;
}

/** The state between rounds. Times are of one monotonic clock, in milliseconds. */
export interface AnnouncementState {
  readonly announced: boolean;
  readonly isWell: boolean;
  /** Whether it was well since the start. */
  readonly wasWell: boolean;
  /** Beginning and end of the last trouble; null if there was none. */
  readonly trouble: { readonly from: number; readonly to: number } | null;
}

export interface Decision {
  readonly announced: boolean;
  readonly reason: string;
}

/** Two rounds without a fault end a trouble that has not counted yet (N1). */
const CALM_MS = 2500;

/** At the start. A route that is there already is kept as long as the server has no trouble. */
export function newSite(announced: boolean, now: number): AnnouncementState {
  const trouble = announced ? null : { from: now, to: now };
  return { announced, isWell: announced, wasWell: announced, trouble };
}

/** N1, N2. */
export function judge(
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
  const isSame = trouble !== null && now - trouble.to <= CALM_MS;
  const from = isSame ? trouble.from : now;
  const isWell = site.isWell && now - from < rules.downMs;
  return { ...site, isWell, trouble: { from, to: now } };
}

/** Whether the server should leave, if the other sites allow it. */
export function wantsToLeave({ isWell }: AnnouncementState, forced: Forced): boolean {
  return forced === "draining" || (forced !== "up" && !isWell);
}

/**
 * `others`: how many other sites are announced; infinite if this one decides alone. Asked for only if
 * the server wants to leave.
 */
export function decide(
  site: AnnouncementState,
  finding: Finding,
  { forced, others, isOwnTurn }: { forced: Forced; others: number; isOwnTurn: boolean },
  { keepAnnounced }: Rules,
): Decision {
  const { announced, isWell, wasWell } = site;
  if (forced === "down") return { announced: false, reason: "forced down" };
  if (!isWell && finding.kind === "dead") return { announced: false, reason: finding.reason };
  if (!wantsToLeave(site, forced)) return { announced: true, reason: finding.reason };
  const why = reasonOf(finding, forced);
  const isEnough = others >= (!isWell && finding.kind === "partial" ? 1 : keepAnnounced);
  const left = `${others} other ${others === 1 ? "site is" : "sites are"} announced`;
  const stays = `but this site is not withdrawn, because only ${left}`;
  if (announced) {
    if (isEnough && isOwnTurn) return { announced: false, reason: why };
    const rest = isEnough
      ? "but sites withdraw one at a time, and this one waits for its turn"
      : stays;
    return { announced: true, reason: `${why}, ${rest}` };
  }
  const canReturn = finding.kind === "sound" || wasWell;
  if (isEnough || !canReturn) return { announced: false, reason: why };
  return { announced: true, reason: `${why}, ${stays}` };
}

function reasonOf({ kind, reason }: Finding, forced: Forced): string {
  if (forced === "draining") return "drained";
  return kind === "sound"
    ? "healthy again, but not yet for as long as node.anycast.upSecs requires"
    : reason;
}

/**
 * Milliseconds of a turn. It begins to ask the others only in the first half. The answers take up to 0.8 s,
 * and the rest is for clocks that differ.
 */
const TURN_MS = 4000;

/** N3. `names`: all sites; `unixMs`: UNIX time. */
export function isOwnTurn(names: readonly string[], own: string, unixMs: number): boolean {
  const sorted = names.toSorted((a, b) => (a < b ? -1 : 1));
  const turn = Math.floor(unixMs / TURN_MS) % sorted.length;
  return sorted[turn] === own && unixMs % TURN_MS < TURN_MS / 2;
}
