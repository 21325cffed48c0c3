// SPDX-License-Identifier: Apache-2.0
/** Which rollover a zone needs, which keys that takes, and how they join those that it has. */
import type { SigningPolicy } from "../../steering/resource/types.ts";
import {
  activeKey,
  DEFAULT_ALGORITHM,
  type KeyState,
  type Role,
  signs,
  type ZoneKey,
} from "./key-state.ts";
import type { PublicKey } from "./types.ts";

/**
 * `zsk` also makes a pair of a single key, which stays as the KSK. `single` is the way back: the KSK takes
 * over the zone. So neither needs the parent.
 */
export type Rollover = "zsk" | "ksk" | "algorithm" | "single";

export type Position = Pick<KeyState, "phase" | "keys">;

export interface KeyNeed {
  readonly algorithm: number;
  readonly role: Role;
}

/** The keys of a zone that begins with this policy. */
export function firstNeeds(policy: SigningPolicy): KeyNeed[] {
  const { algorithm = DEFAULT_ALGORITHM, zskSecs } = policy;
  const roles: Role[] = zskSecs === undefined ? ["csk"] : ["ksk", "zsk"];
  return roles.map((role) => ({ algorithm, role }));
}

/** An imported zone may have several. */
function algorithmsOf({ keys }: KeyState): number[] {
  return [...new Set(keys.filter(signs).map(({ algorithm }) => algorithm))];
}

function hasZsk({ keys }: KeyState, algorithm?: number): boolean {
  return keys.some(
    (key) => key.role === "zsk" && key.signsZone && key.algorithm === (algorithm ?? key.algorithm),
  );
}

function hasAlone(state: KeyState, algorithm: number): boolean {
  return algorithmsOf(state).every((one) => one === algorithm);
}

/** The next rollover that the policy asks for. `at` may have passed. */
export function plannedRollover(state: KeyState): { kind: Rollover; at: number } | null {
  const { policy, shape, keys, since } = state;
  if (state.phase !== "steady" || state.isLeaving) return null;
  if (policy.algorithm !== undefined && !hasAlone(state, policy.algorithm)) {
    return { kind: "algorithm", at: since };
  }
  if (shape === "pair" && !hasZsk(state)) return { kind: "zsk", at: since };
  if (shape === "single" && hasZsk(state)) return { kind: "single", at: since };
  const endOf = (used: readonly ZoneKey[], secs: number | undefined): number =>
    Math.min(...used.map((key) => key.since)) + (secs ?? Number.POSITIVE_INFINITY);
  const zskAt = endOf(
    keys.filter((key) => key.signsZone),
    policy.zskSecs,
  );
  // Without a DS it would wait for the parent for ever, and hold up those of the ZSK.
  const kskAt = endOf(
    keys.filter((key) => key.signsKeys && key.role !== "zsk"),
    state.ds.standing === "seen" ? policy.kskSecs : undefined,
  );
  const at = Math.min(zskAt, kskAt);
  return Number.isFinite(at) ? { kind: at === kskAt ? "ksk" : "zsk", at } : null;
}

/** A parent may take weeks, and a leaked ZSK cannot wait for that. */
function canRest({ phase, keys }: KeyState): boolean {
  return phase === "ksk-ds" && keys.every(({ side, role }) => side === undefined || role === "ksk");
}

/** After the rollover of the ZSK, that of the KSK goes on. */
export function resumed(position: Position): Position {
  const resting = position.keys.filter(({ restingSide }) => restingSide !== undefined);
  if (position.phase !== "steady" || resting.length === 0) return position;
  // Version 0.3.0 does not resume it, and may have given these keys other jobs since.
  const isIntact =
    resting.every(({ role }) => role === "ksk") &&
    resting.some(({ restingSide }) => restingSide === "new");
  const keys = position.keys.map(({ restingSide: side, ...key }) =>
    isIntact && side ? { ...key, side, isForParent: side === "new" } : key,
  );
  return { phase: isIntact ? "ksk-ds" : "steady", keys };
}

/** Why an operator cannot begin this rollover; "" if they can. */
export function rolloverRefusal(state: KeyState, kind: Rollover): string {
  const { phase, policy } = state;
  if (phase === "off") return "the zone is not signed";
  if (state.isLeaving) return "signing is being turned off";
  if (phase === "signing") return "the first keys have not reached all caches yet";
  if (kind === "zsk" && canRest(state)) return "";
  if (phase !== "steady") {
    return `another rollover is under way (${phase}): wait for its end, or run \`azimuth dnssec abort\``;
  }
  if (kind === "zsk" && !hasZsk(state) && policy.zskSecs === undefined) {
    return "the zone has a single key: roll `ksk`, or set `zskDays` to get a ZSK";
  }
  const { algorithm = DEFAULT_ALGORITHM } = policy;
  if (kind === "algorithm" && hasAlone(state, algorithm)) {
    return `the zone has algorithm ${algorithm} already: set \`algorithm\` in its signing policy`;
  }
  return "";
}

export function rolloverNeeds(state: KeyState, kind: Rollover): KeyNeed[] {
  if (kind === "algorithm") return firstNeeds(state.policy);
  if (kind === "single") return [];
  return algorithmsOf(state).map((algorithm) => {
    if (kind === "zsk") return { algorithm, role: "zsk" };
    return { algorithm, role: hasZsk(state, algorithm) ? "ksk" : "csk" };
  });
}

/** Tags that a new key may not have. */
export function takenTags({ keys, removed }: KeyState): number[] {
  return [...keys, ...removed].map(({ tag }) => tag);
}

/** The first phase of a rollover. `made`: a key for each of `rolloverNeeds`, in that order. */
export function rolloverStart(
  state: KeyState,
  kind: Rollover,
  made: readonly PublicKey[],
  now: number,
): Position {
  const jobs =
    kind === "algorithm" ? { isPublished: false, signsKeys: false } : { signsZone: false };
  const added = rolloverNeeds(state, kind).map(({ role }, i): ZoneKey => {
    return { ...activeKey(made[i]!, role, now), ...jobs, isForParent: false, side: "new" };
  });
  const isOld = (key: ZoneKey): boolean => {
    if (kind === "algorithm") return true;
    if (kind === "ksk") return key.role !== "zsk" || !hasZsk(state, key.algorithm);
    return key.role === "zsk";
  };
  const isHeir = (key: ZoneKey): boolean =>
    key ===
    state.keys.find(
      (one) => one.algorithm === key.algorithm && one.role !== "zsk" && one.signsKeys,
    );
  const kept = state.keys.map((key): ZoneKey => {
    const { side, ...rest } = key;
    if (side !== undefined) return { ...rest, restingSide: side };
    if (isOld(key)) return { ...key, side: "old" };
    return kind === "single" && isHeir(key) ? { ...key, role: "csk", side: "new" } : key;
  });
  const phases = { zsk: "zsk-published", single: "zsk-published", ksk: "ksk-published" } as const;
  const phase = kind === "algorithm" ? "algorithm-signing" : phases[kind];
  return { phase, keys: [...kept, ...added] };
}
