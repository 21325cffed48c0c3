// SPDX-License-Identifier: Apache-2.0
/**
 * Starts DNSSEC key rollovers: decides which rollover is due, whether an operator may start one,
 * which new keys it needs, and how they join the zone's keys. The later phases are in
 * key-phases.ts.
 */
import type { SigningPolicy } from "../../steering/resource/types.ts";
import {
  DEFAULT_ALGORITHM,
  type KeyState,
  makeActiveKey,
  type Role,
  signs,
  type ZoneKey,
} from "./key-state.ts";
import type { PublicKey } from "./types.ts";

/**
 * `zsk` also splits a single key (CSK) into a pair; the old key stays as the KSK. `single` is the
 * reverse: the KSK takes over the signing of the zone. Neither changes the DS at the parent.
 */
export type Rollover = "zsk" | "ksk" | "algorithm" | "single";

/**
 * A point in a rollover: the phase, and the keys with their jobs in it. The jobs of a key are its
 * flags `isPublished`, `signsKeys`, `signsZone` and `isForParent`. Its `side` is "new" if the
 * rollover brings it in, and "old" if the rollover removes it.
 */
export type Position = Pick<KeyState, "phase" | "keys">;

/** A key that has to be generated. */
export interface KeyNeed {
  readonly algorithm: number;
  readonly role: Role;
}

/** The keys to generate when a zone is first signed with this policy. */
export function listFirstKeyNeeds(policy: SigningPolicy): KeyNeed[] {
  const { algorithm = DEFAULT_ALGORITHM, zskSecs } = policy;
  const roles: Role[] = zskSecs === undefined ? ["csk"] : ["ksk", "zsk"];
  return roles.map((role) => ({ algorithm, role }));
}

/** The algorithms of the signing keys. An imported zone may have several. */
function listSigningAlgorithms({ keys }: KeyState): number[] {
  return [...new Set(keys.filter(signs).map(({ algorithm }) => algorithm))];
}

/** Whether a separate ZSK signs the zone. Without `algorithm`, any algorithm counts. */
function hasZsk({ keys }: KeyState, algorithm?: number): boolean {
  return keys.some(
    (key) => key.role === "zsk" && key.signsZone && key.algorithm === (algorithm ?? key.algorithm),
  );
}

function usesOnlyAlgorithm(state: KeyState, algorithm: number): boolean {
  return listSigningAlgorithms(state).every((used) => used === algorithm);
}

/**
 * The next rollover that the policy requires, and its time in UNIX seconds, which may be in the
 * past.
 */
export function planNextRollover(state: KeyState): { kind: Rollover; at: number } | null {
  const { policy, shape, keys, since } = state;
  if (state.phase !== "steady" || state.isLeaving) return null;

  if (policy.algorithm !== undefined && !usesOnlyAlgorithm(state, policy.algorithm)) {
    return { kind: "algorithm", at: since };
  }
  // `shape` is set when a change of the policy has asked for a KSK/ZSK pair or for a single key.
  // Such a change is due at once, so it gets a time in the past: `since`, the start of the phase.
  if (shape === "pair" && !hasZsk(state)) return { kind: "zsk", at: since };
  if (shape === "single" && hasZsk(state)) return { kind: "single", at: since };

  // When the oldest of the keys reaches its lifetime; Infinity if there is no lifetime.
  const computeExpiry = (used: readonly ZoneKey[], lifetimeSecs: number | undefined): number =>
    Math.min(...used.map((key) => key.since)) + (lifetimeSecs ?? Number.POSITIVE_INFINITY);
  const zskAt = computeExpiry(
    keys.filter((key) => key.signsZone),
    policy.zskSecs,
  );
  // The KSK ages only once a DS was seen at the parent. Without a DS, its rollover would wait for
  // the parent for ever, and block the ZSK rollovers.
  const kskAt = computeExpiry(
    keys.filter((key) => key.signsKeys && key.role !== "zsk"),
    state.ds.standing === "seen" ? policy.kskSecs : undefined,
  );

  const at = Math.min(zskAt, kskAt);
  return Number.isFinite(at) ? { kind: at === kskAt ? "ksk" : "zsk", at } : null;
}

/**
 * Whether a KSK rollover that waits for the parent can be paused for a ZSK rollover. A parent may
 * take weeks, and a leaked ZSK cannot wait for that.
 */
function canPauseKskRollover({ phase, keys }: KeyState): boolean {
  return phase === "ksk-ds" && keys.every(({ side, role }) => side === undefined || role === "ksk");
}

/**
 * Resumes a paused KSK rollover once the ZSK rollover has ended. Any other position is returned as
 * it is.
 */
export function resumeKskRollover(position: Position): Position {
  // `restingSide` holds a key's side in the paused rollover.
  const pausedKeys = position.keys.filter(({ restingSide }) => restingSide !== undefined);
  if (position.phase !== "steady" || pausedKeys.length === 0) return position;

  // If the stored keys do not make a KSK rollover, it is dropped.
  const isIntact =
    pausedKeys.every(({ role }) => role === "ksk") &&
    pausedKeys.some(({ restingSide }) => restingSide === "new");
  const keys = position.keys.map(({ restingSide: side, ...key }) =>
    isIntact && side ? { ...key, side, isForParent: side === "new" } : key,
  );
  return { phase: isIntact ? "ksk-ds" : "steady", keys };
}

/** Why an operator cannot begin this rollover; "" if they can. */
export function findRolloverRefusal(state: KeyState, kind: Rollover): string {
  const { phase, policy } = state;
  if (phase === "off") return "the zone is not signed";
  if (state.isLeaving) return "signing is being turned off";
  if (phase === "signing") return "the first keys have not reached all caches yet";
  if (kind === "zsk" && canPauseKskRollover(state)) return "";
  if (phase !== "steady") {
    return `another rollover is under way (${phase}): wait for its end, or run \`azimuth dnssec abort\``;
  }

  if (kind === "zsk" && !hasZsk(state) && policy.zskSecs === undefined) {
    return "the zone has a single key: roll `ksk`, or set `zskDays` to get a ZSK";
  }
  const { algorithm = DEFAULT_ALGORITHM } = policy;
  if (kind === "algorithm" && usesOnlyAlgorithm(state, algorithm)) {
    return `the zone has algorithm ${algorithm} already: set \`algorithm\` in its signing policy`;
  }
  return "";
}

/**
 * The keys to generate for a rollover. A KSK is replaced by a CSK if no ZSK of its algorithm signs
 * the zone.
 */
export function listRolloverKeyNeeds(state: KeyState, kind: Rollover): KeyNeed[] {
  if (kind === "algorithm") return listFirstKeyNeeds(state.policy);
  if (kind === "single") return [];
  return listSigningAlgorithms(state).map((algorithm) => {
    if (kind === "zsk") return { algorithm, role: "zsk" };
    return { algorithm, role: hasZsk(state, algorithm) ? "ksk" : "csk" };
  });
}

/** Tags that a new key may not have. */
export function listTakenKeyTags({ keys, removed }: KeyState): number[] {
  return [...keys, ...removed].map(({ tag }) => tag);
}

/**
 * The first phase of a rollover. `newKeys` has a key for each result of `listRolloverKeyNeeds`, in that
 * order.
 */
export function buildRolloverStart(
  state: KeyState,
  kind: Rollover,
  newKeys: readonly PublicKey[],
  now: number,
): Position {
  // A key of a new algorithm signs the zone before it is published. Any other new key is published
  // before it signs the zone.
  const jobs =
    kind === "algorithm" ? { isPublished: false, signsKeys: false } : { signsZone: false };
  const added = listRolloverKeyNeeds(state, kind).map(({ role }, i): ZoneKey => {
    return { ...makeActiveKey(newKeys[i]!, role, now), ...jobs, isForParent: false, side: "new" };
  });

  // The keys that the rollover removes. `algorithm` removes all, `zsk` and `single` the ZSKs, and
  // `ksk` the KSKs and CSKs. If no ZSK of an algorithm signs, the new key is a CSK, so `ksk` also
  // removes the unused ZSKs of that algorithm.
  const isOld = (key: ZoneKey): boolean => {
    if (kind === "algorithm") return true;
    if (kind === "ksk") return key.role !== "zsk" || !hasZsk(state, key.algorithm);
    return key.role === "zsk";
  };
  // Whether this is the first KSK or CSK of its algorithm that signs the DNSKEY set.
  const becomesSingleKey = (key: ZoneKey): boolean =>
    key ===
    state.keys.find(
      (other) => other.algorithm === key.algorithm && other.role !== "zsk" && other.signsKeys,
    );
  const kept = state.keys.map((key): ZoneKey => {
    const { side, ...rest } = key;
    // A key that already has a side belongs to a KSK rollover, which is now paused. `restingSide`
    // keeps that side until it is resumed.
    if (side !== undefined) return { ...rest, restingSide: side };
    if (isOld(key)) return { ...key, side: "old" };
    return kind === "single" && becomesSingleKey(key) ? { ...key, role: "csk", side: "new" } : key;
  });

  const phases = { zsk: "zsk-published", single: "zsk-published", ksk: "ksk-published" } as const;
  const phase = kind === "algorithm" ? "algorithm-signing" : phases[kind];
  return { phase, keys: [...kept, ...added] };
}
