// SPDX-License-Identifier: Apache-2.0
/**
 * Decides when each notified secondary is asked for the serial of each zone, and what its answers
 * mean. There is one check for each zone and secondary. src/features/transfers/serial-watch.ts adds
 * the queries and the clock.
 *
 * Invariants
 *   grace  A secondary is `behind` only if it has lacked one and the same version for GRACE_MS, or
 *          has given no serial for that long. So it may trail a zone that changes every second.
 *          For one that answers no query, the serial of its last transfer counts.
 *   turns  The states of a secondary's checks take turns. So 100,000 zones that wait for their first
 *          check delay neither that of a changed zone nor the verdict on a late one.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { serialNewer } from "../../dns/zone/serial.ts";

/** A transfer takes seconds, and the fifth NOTIFY is sent after 45. */
export const GRACE_MS = 60_000;

/**
 * The pause before the next query, by state. It is the same for all checks of a state, so their
 * order of arrival is also the order in which they are due.
 */
export const PAUSES_MS = {
  /** It has not been asked yet. */
  new: 3000,
  /** It had our serial, and the zone has changed since. */
  changed: 3000,
  /** It lacks our serial, but not yet for GRACE_MS. */
  late: 10_000,
  behind: 30_000,
  /** It follows NOTIFY, but has never answered a query, as is usual for a provider's transfer agent. */
  unknown: 300_000,
  current: 300_000,
} as const;

export type CheckState = keyof typeof PAUSES_MS;
const STATES = Object.keys(PAUSES_MS) as CheckState[];

/** The result of asking a secondary for the SOA of a zone. */
export interface SerialFinding {
  readonly serial: number | null;
  /** It is silent or refuses, which does not show whether it has the zone. */
  readonly isUnreadable: boolean;
  /** Why a query has failed; a second one may still have got the serial. */
  readonly error: string | null;
}

/** What this server knows when it has the result of a query. */
export interface OwnFacts {
  readonly ours: number;
  readonly notify: NotifyOutcome;
  /** The last serial that it has transferred; null for none. Absent if its transfers show nothing. */
  readonly transferred?: number | null | undefined;
  readonly now: number;
}

const NOT_TRANSFERRED = "it has not transferred the current version";

/** What became of the last NOTIFY for the zone; `none` also stands for a refusal. */
export type NotifyOutcome = "acknowledged" | "open" | "failed" | "none";

export interface SerialCheck {
  readonly apex: string;
  readonly secondary: CheckedSecondary;
  /** The ids of the remotes to ask. A name server has one for each address. */
  remotes: readonly string[];
  state: CheckState;
  /** When it was last asked, or became `new` or `changed`; in milliseconds of the caller's clock. */
  at: number;
  serial: number | null;
  error: string | null;
  hasGivenSerial: boolean;
  /** Since when both sides have had to reach `target`, which is null if no serial was given then. */
  lag: { readonly since: number; readonly target: number | null } | null;
}

export interface CheckedSecondary {
  readonly name: string;
  readonly checks: Readonly<Record<CheckState, Set<SerialCheck>>>;
  /** The index in STATES of the state that had the last turn. */
  turn: number;
  /** The last values, which the checks of all zones share if they are equal. */
  remotes: readonly string[];
  error: string | null;
}

export class SerialChecks {
  /** By name. A secondary without checks is deleted. */
  readonly secondaries = new Map<string, CheckedSecondary>();
  readonly #byZone = new Map<string, readonly SerialCheck[]>();

  listOfZone(apex: string): readonly SerialCheck[] {
    return this.#byZone.get(apex) ?? [];
  }

  /** Sets the secondaries of a zone: the ids of their remotes, by name. */
  setSecondaries(apex: string, wanted: ReadonlyMap<string, readonly string[]>, now: number): void {
    const before = this.listOfZone(apex);
    for (const check of before) if (!wanted.has(check.secondary.name)) this.remove(check);

    const checks = [...wanted].map(([name, remotes]) => {
      const secondary = getOrCompute(this.secondaries, name, createSecondary);
      if (!sameValue(secondary.remotes, remotes)) secondary.remotes = remotes;
      const check =
        before.find((known) => known.secondary === secondary) ?? addCheck(secondary, apex, now);
      check.remotes = secondary.remotes;
      return check;
    });
    if (checks.length > 0) this.#byZone.set(apex, checks);
  }

  remove(check: SerialCheck): void {
    const { apex, secondary, state } = check;
    if (!secondary.checks[state].delete(check)) return;
    if (STATES.every((other) => secondary.checks[other].size === 0))
      this.secondaries.delete(secondary.name);

    const others = this.listOfZone(apex).filter((other) => other !== check);
    if (others.length > 0) this.#byZone.set(apex, others);
    else this.#byZone.delete(apex);
  }

  /** Notes a new serial. Only `current` checks move, so frequent changes postpone none. */
  noteChange(apex: string, now: number): void {
    for (const check of this.listOfZone(apex))
      if (check.state === "current") moveCheck(check, "changed", now);
  }
}

/** Returns the check whose turn it is, or undefined if none is due. It stays due until it is recorded. */
export function findDueCheck(secondary: CheckedSecondary, now: number): SerialCheck | undefined {
  for (let step = 1; step <= STATES.length; step += 1) {
    const state = STATES[(secondary.turn + step) % STATES.length]!;
    const [first] = secondary.checks[state];
    if (first !== undefined && first.at + PAUSES_MS[state] <= now) return first;
  }
  return undefined;
}

/** Whether only NOTIFY and transfers can show that the secondary follows. */
export function answersNoQuery(check: SerialCheck, finding: SerialFinding): boolean {
  return finding.isUnreadable && !check.hasGivenSerial;
}

export function recordFinding(check: SerialCheck, finding: SerialFinding, facts: OwnFacts): void {
  const { ours, notify, transferred = ours, now } = facts;
  const { secondary } = check;
  // The check may have been removed during its query.
  if (!secondary.checks[check.state].has(check)) return;
  secondary.turn = STATES.indexOf(check.state);

  const takesNotify = notify === "acknowledged" || (notify === "open" && check.state === "unknown");
  const isUnread = answersNoQuery(check, finding) && takesNotify;
  const serial = isUnread ? transferred : finding.serial;

  const error =
    isUnread && serial !== ours ? `${NOT_TRANSFERRED}; ${finding.error}` : finding.error;
  if (error !== secondary.error) secondary.error = error;
  check.error = secondary.error;
  check.serial = finding.serial;
  check.hasGivenSerial ||= finding.serial !== null;

  if (serial === ours) {
    check.lag = null;
    moveCheck(check, isUnread ? "unknown" : "current", now);
  } else {
    moveCheck(check, followLag(check, serial, facts), now);
  }
}

/**
 * Updates the lag of a secondary that lacks our serial, and returns its state. Example: at second 0
 * we have serial 7 and it has 6, so the target is 7. At second 10 we have 17 and it has 16. It has
 * reached the target, so the grace begins again with 17. If it is ahead, we have to reach its serial.
 */
function followLag(
  check: SerialCheck,
  serial: number | null,
  { ours, now }: OwnFacts,
): "late" | "behind" {
  const { lag } = check;
  const wasBehind = check.state === "behind";
  const isOverdue = lag !== null && now - lag.since >= GRACE_MS;
  const hasMovedOn =
    serial !== null && [serial, ours].every((side) => hasReached(side, lag?.target ?? side));
  if (lag !== null && !hasMovedOn) return isOverdue || wasBehind ? "behind" : "late";

  const newer = serial !== null && serialNewer(serial, ours) ? serial : ours;
  check.lag = { since: now, target: serial === null ? null : newer };
  // One that follows only by its refresh timer stays behind until it reaches a target in time.
  return isOverdue && wasBehind ? "behind" : "late";
}

function hasReached(serial: number, target: number): boolean {
  return serial === target || serialNewer(serial, target);
}

function moveCheck(check: SerialCheck, state: CheckState, now: number): void {
  const { checks } = check.secondary;
  checks[check.state].delete(check);
  check.state = state;
  check.at = now;
  checks[state].add(check);
}

function createSecondary(name: string): CheckedSecondary {
  const checks = Object.fromEntries(STATES.map((state) => [state, new Set<SerialCheck>()]));
  return { name, checks: checks as CheckedSecondary["checks"], turn: 0, remotes: [], error: null };
}

function addCheck(secondary: CheckedSecondary, apex: string, now: number): SerialCheck {
  const check: SerialCheck = {
    apex,
    secondary,
    remotes: secondary.remotes,
    state: "new",
    at: now,
    serial: null,
    error: null,
    hasGivenSerial: false,
    lag: null,
  };
  secondary.checks.new.add(check);
  return check;
}
