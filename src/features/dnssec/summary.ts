// SPDX-License-Identifier: Apache-2.0
/**
 * Summarizes a signed zone on this server: its rollover phase, its condition (from `ok` to
 * `expired`), and a text that explains what is wrong. Warnings, metrics and `azimuth dnssec status`
 * are built from it.
 */
import type { Fault } from "../../base/common/faults.ts";
import type { ZoneTrouble } from "../../reconciler/service-host/service.ts";
import { isKeyState, type KeyState, keepIfDsMismatch } from "../../serving/sign/key-state.ts";
import { dateText, describeKeyState, KEY_PHASES } from "../../serving/sign/key-status.ts";
import type { SignedFacts } from "../../serving/table/signed-facts.ts";
import { DEFAULT_SIGNING } from "../../steering/resource/signing.ts";
import type { Zone } from "../../steering/resource/types.ts";

/** `pending`: the zone has no usable key state yet. */
export const ZONE_PHASES = ["pending", ...KEY_PHASES] as const;

/**
 * From good to bad. `unsigned`: the first keys are missing. `failing`: signing has a fault.
 * `expiring` and `critical`: renewals are overdue. `bogus`: the DS at the parent matches no key.
 */
export const CONDITIONS = [
  "ok",
  "unsigned",
  "failing",
  "expiring",
  "critical",
  "bogus",
  "expired",
] as const;
export type ZoneCondition = (typeof CONDITIONS)[number];

/**
 * Signatures count as `expiring` and `critical` when less than these fractions remain of the time
 * that they normally have left at their renewal. With ten days left at renewal, that is nine and
 * five days.
 */
const EXPIRING_RATIO = 0.9;
const CRITICAL_RATIO = 0.5;

export interface KeysObstacle {
  /** `late`: the zone only has to wait, as when many zones get their keys at once. */
  readonly kind: "late" | "failed";
  readonly text: string;
}

export interface ZoneFacts {
  readonly zone: Zone;
  /** The key state; a fault if it cannot be read, and null without one. */
  readonly state: KeyState | Fault | null;
  /** Facts about the signed version that is served; null if there is none. */
  readonly facts: SignedFacts | null;
  /** Why the zone is not signed as configured. */
  readonly fault: Fault | null;
  /** Why the zone has no first keys; null while they are being made. */
  readonly obstacle: KeysObstacle | null;
  /** The zone is served with the signatures of another signer, which the DS may match. */
  readonly isSignedElsewhere?: boolean;
}

export interface SigningSummary {
  readonly phase: (typeof ZONE_PHASES)[number];
  readonly condition: ZoneCondition;
  /** Empty if the condition is good. */
  readonly problem: string;
  /** The text of its fault or obstacle; empty for none. */
  readonly cause: string;
  /** The zone has keys, but no option `dnssec`. */
  readonly lacksOption: boolean;
  /** The operator has to change the DS, unless the parent follows CDS records. */
  readonly hasAction: boolean;
  /** When the first signature expires; infinite without any. */
  readonly expiresAt: number;
  /** When the condition gets worse without a renewal. */
  readonly worseAt: number;
  /** The number of the key state's step that the served version was signed with; 0 without one. */
  readonly servedStep: number;
}

export function assessZoneSigning(zoneFacts: ZoneFacts, nowSecs: number): SigningSummary {
  const { zone, state, facts, fault, obstacle } = zoneFacts;
  const keys = isKeyState(state) ? state : null;
  const status = keys && describeKeyState(keys, nowSecs);
  const policy = typeof zone.dnssec === "object" ? zone.dnssec : DEFAULT_SIGNING;
  const { validitySecs, renewSecs } = keys?.schedule ?? policy;

  // Signatures are made in windows, each with its own expiration. Without any this is Infinity.
  const expiresAt = Math.min(...(facts?.windows ?? []).map(({ expiration }) => expiration));
  // The times at which the zone becomes expiring, critical and expired.
  const limits = [EXPIRING_RATIO, CRITICAL_RATIO, 0].map(
    (ratio) => expiresAt - ratio * (validitySecs - renewSecs),
  );
  const limitsPassed = limits.filter((limit) => nowSecs > limit).length;

  const cause = fault?.detail ?? obstacle?.text ?? "";
  // Each limit that has passed selects the next condition. "Local" means without regard to the DS.
  const conditions = [classifyCause(zoneFacts), "expiring", "critical", "expired"] as const;
  const localCondition = conditions[limitsPassed]!;

  // A DS that matches no key is worse than all of these, except expiry.
  const mismatch = localCondition === "expired" ? "" : findDsMismatch(zoneFacts);
  // With a DS mismatch, the text about missing keys would only repeat it.
  const needsNoText = localCondition === "ok" || (localCondition === "unsigned" && mismatch !== "");
  const problems = [
    mismatch && `validators reject the zone: ${mismatch}`,
    needsNoText ? "" : describeProblem(localCondition, cause, expiresAt),
  ];

  return {
    phase: status?.phase ?? "pending",
    condition: mismatch === "" ? localCondition : "bogus",
    problem: problems.filter((text) => text !== "").join(". Also, "),
    cause,
    lacksOption:
      zone.dnssec === undefined && keys !== null && keys.phase !== "off" && !keys.isLeaving,
    hasAction: (status?.action ?? null) !== null,
    expiresAt,
    worseAt: limits[limitsPassed] ?? Infinity,
    servedStep: facts?.step ?? 0,
  };
}

/** The condition of a zone whose signatures are not about to expire. */
function classifyCause({ fault, obstacle }: ZoneFacts): ZoneCondition {
  if (fault !== null) return "failing";
  return obstacle !== null ? "unsigned" : "ok";
}

/**
 * Explains why no DS at the parent matches the zone as it is served; "" if no mismatch is known.
 */
function findDsMismatch({ state, obstacle, isSignedElsewhere }: ZoneFacts): string {
  if (isSignedElsewhere) return "";
  if (!isKeyState(state)) return keepIfDsMismatch(obstacle?.text ?? "");
  // The mismatch is kept as the text of an obstacle. After signing has ended, it is what prevents
  // new keys.
  return keepIfDsMismatch(state.phase === "off" ? state.obstacles.keys : state.obstacles.parent);
}

export function summaryToTrouble(summary: SigningSummary | undefined): ZoneTrouble | null {
  if (summary === undefined) return null;
  const isGrave = CONDITIONS.indexOf(summary.condition) >= CONDITIONS.indexOf("critical");
  return { severity: isGrave ? "error" : "warning", text: summary.problem || NO_OPTION };
}

const NOT_RENEWED =
  "its signatures are not renewed: check the log, and on a server without keys also `azimuth fleet`";

function describeProblem(condition: ZoneCondition, cause: string, expiresAt: number): string {
  if (condition === "unsigned") return `it is served unsigned: ${cause}`;
  if (expiresAt === Infinity) return cause;
  const [why, date] = [cause || NOT_RENEWED, dateText(expiresAt)];
  if (condition === "expired") return `${why}. Validators have rejected the zone since ${date}`;
  return `${why}. The last signed version is served, and its signatures expire at ${date}`;
}

export const NO_OPTION =
  "write `dnssec: on` to keep it signed, or `dnssec: off` to stop signing safely";
