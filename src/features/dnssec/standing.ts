// SPDX-License-Identifier: Apache-2.0
/** How one zone stands on this server: its phase, and what is wrong with it. */
import type { Fault } from "../../base/common/faults.ts";
import type { ZoneTrouble } from "../../reconciler/service-host/service.ts";
import { isKeyState, type KeyState, mismatchIn } from "../../serving/sign/key-state.ts";
import { dateText, describe, KEY_PHASES } from "../../serving/sign/key-status.ts";
import type { SignedFacts } from "../../serving/table/signed-facts.ts";
import { DEFAULT_SIGNING } from "../../steering/resource/signing.ts";
import type { Zone } from "../../steering/resource/types.ts";

export const ZONE_PHASES = ["pending", ...KEY_PHASES] as const;

/** From good to bad. */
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

/** Parts of the time that signatures have left at their renewal: nine and five days of ten. */
const EXPIRING_RATIO = 0.9;
const CRITICAL_RATIO = 0.5;

/** Why a zone has no first keys. */
export interface KeysObstacle {
  /** `late`: it only has to wait, as when many zones get their keys at once. */
  readonly kind: "late" | "failed";
  readonly text: string;
}

/** All that is known of a zone. */
export interface ZoneFacts {
  readonly zone: Zone;
  readonly state: KeyState | Fault | null;
  /** Of the version in force. */
  readonly facts: SignedFacts | null;
  /** Why it is not signed as it is wanted. */
  readonly fault: Fault | null;
  /** Why it has no first keys; null while they are on their way. */
  readonly obstacle: KeysObstacle | null;
  /** It is served with the signatures of another signer, which the DS may fit. */
  readonly isSignedElsewhere?: boolean;
}

export interface Standing {
  readonly phase: (typeof ZONE_PHASES)[number];
  readonly condition: ZoneCondition;
  /** Empty if the condition is good. */
  readonly problem: string;
  /** Its fault or obstacle; empty for none. */
  readonly cause: string;
  /** It has keys, and no option `dnssec`. */
  readonly lacksOption: boolean;
  readonly hasAction: boolean;
  /** Of the first signature; infinite without any. */
  readonly expiresAt: number;
  /** When the condition gets worse without a renewal. */
  readonly worseAt: number;
  readonly servedStep: number;
}

export function standingOf(known: ZoneFacts, nowSecs: number): Standing {
  const { zone, state, facts, fault, obstacle } = known;
  const keys = isKeyState(state) ? state : null;
  const status = keys && describe(keys, nowSecs);
  const policy = typeof zone.dnssec === "object" ? zone.dnssec : DEFAULT_SIGNING;
  const { validitySecs, renewSecs } = keys?.schedule ?? policy;
  const expiresAt = Math.min(...(facts?.windows ?? []).map(({ expiration }) => expiration));
  const limits = [EXPIRING_RATIO, CRITICAL_RATIO, 0].map(
    (ratio) => expiresAt - ratio * (validitySecs - renewSecs),
  );
  const passed = limits.filter((limit) => nowSecs > limit).length;
  const cause = fault?.detail ?? obstacle?.text ?? "";
  const lesser = fault !== null ? "failing" : obstacle !== null ? "unsigned" : "ok";
  const own = ([lesser, "expiring", "critical", "expired"] as const)[passed]!;
  const mismatch = own === "expired" ? "" : mismatchOf(known);
  const problems = [
    mismatch && `validators reject the zone: ${mismatch}`,
    own === "ok" || (own === "unsigned" && mismatch) ? "" : problemOf(own, cause, expiresAt),
  ];
  return {
    phase: status?.phase ?? "pending",
    condition: mismatch === "" ? own : "bogus",
    problem: problems.filter((text) => text !== "").join(". Also, "),
    cause,
    lacksOption:
      zone.dnssec === undefined && keys !== null && keys.phase !== "off" && !keys.isLeaving,
    hasAction: (status?.action ?? null) !== null,
    expiresAt,
    worseAt: limits[passed] ?? Infinity,
    servedStep: facts?.step ?? 0,
  };
}

/** Why no DS at the parent fits the zone as it is served; "" if that is not known. */
function mismatchOf({ state, obstacle, isSignedElsewhere }: ZoneFacts): string {
  if (isSignedElsewhere) return "";
  if (!isKeyState(state)) return mismatchIn(obstacle?.text ?? "");
  return mismatchIn(state.phase === "off" ? state.obstacles.keys : state.obstacles.parent);
}

/** Of a zone that the watch lists as troubled. */
export function troubleOf(standing: Standing | undefined): ZoneTrouble | null {
  if (standing === undefined) return null;
  const isGrave = CONDITIONS.indexOf(standing.condition) >= CONDITIONS.indexOf("critical");
  return { severity: isGrave ? "error" : "warning", text: standing.problem || NO_OPTION };
}

const NOT_RENEWED =
  "its signatures are not renewed: check the log, and on a server without keys also `azimuth fleet`";

function problemOf(condition: ZoneCondition, cause: string, expiresAt: number): string {
  if (condition === "unsigned") return `it is served unsigned: ${cause}`;
  if (expiresAt === Infinity) return cause;
  const [why, date] = [cause || NOT_RENEWED, dateText(expiresAt)];
  if (condition === "expired") return `${why}. Validators have rejected the zone since ${date}`;
  return `${why}. The last signed version is served, and its signatures expire at ${date}`;
}

export const NO_OPTION =
  "write `dnssec: on` to keep it signed, or `dnssec: off` to stop signing safely";
