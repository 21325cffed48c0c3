// SPDX-License-Identifier: Apache-2.0
/**
 * The state of a zone's keys: one public row of the store, from which the signing spec follows.
 * It holds the policy too, so a zone stays signed and renewed when its line `dnssec` is removed.
 *
 * Times are seconds of UNIX time. key-steps.ts has the changes of a state.
 */
import type { SigningPolicy } from "../../steering/resource/types.ts";
import { dnskeyOf, flagsOf } from "./key-records.ts";
import type { KeyUse, PublicKey, Schedule, SigningSpec } from "./types.ts";

/** Rises when an older program would misread a row. */
export const KEY_STATE_FORMAT = 1;
/** ECDSA P-256 with SHA-256. */
export const DEFAULT_ALGORITHM = 13;

export const ROLES = ["ksk", "zsk", "csk"] as const;
/** `csk`: a single key, which has both roles. */
export type Role = (typeof ROLES)[number];

export const PHASES = [
  "signing",
  "steady",
  "zsk-published",
  "zsk-active",
  "ksk-published",
  "ksk-ds",
  "algorithm-signing",
  "algorithm-published",
  "algorithm-ds",
  "algorithm-withdrawn",
  "off",
] as const;
export type Phase = (typeof PHASES)[number];

export interface ZoneKey extends KeyUse {
  readonly role: Role;
  /** Its lifetime counts from here. */
  readonly since: number;
  /** Its side in the running rollover. */
  readonly side?: "new" | "old" | undefined;
  /** Its side in a rollover of the KSK that rests while the ZSK is replaced. */
  readonly restingSide?: "new" | "old" | undefined;
  /** It was imported without its private half, and has no file. */
  readonly isPublicOnly?: true | undefined;
}

/** How long resolvers may keep what was served. */
export interface Cached {
  /** The largest TTL that any server may still give out. */
  readonly ttlSecs: number;
  /** What was served before `servedAt` has left all caches by then. */
  readonly until: number;
}

export interface ParentDs {
  /** `early`: caches may still have the unsigned zone, so there is no CDS. */
  readonly standing: "early" | "wanted" | "seen";
  /** The largest TTL that was seen since the last change of the DS; null if none was. */
  readonly ttlSecs: number | null;
  /** Since when the parent has what the present step asks of it. */
  readonly changedAt: number | null;
  /** The operator has confirmed that, so the parent need not be reachable. */
  readonly isConfirmed: boolean;
}

/** What holds a zone up, in words. It is in the row so that every server can show it. */
export interface Obstacles {
  readonly servers: readonly string[];
  readonly parent: string;
  readonly keys: string;
}

export interface KeyState {
  readonly format: number;
  /** Counts the changes of the spec. */
  readonly step: number;
  readonly policy: SigningPolicy;
  readonly denial: SigningSpec["denial"];
  readonly schedule: Schedule;
  readonly keys: readonly ZoneKey[];
  /** Those that have left last. Caches may have them, so their tags are not used again. */
  readonly removed: readonly Pick<PublicKey, "id" | "tag">[];
  readonly phase: Phase;
  /** When the phase began, or `isLeaving` changed. */
  readonly since: number;
  /** `dnssec: off` is under way. A rollover rests meanwhile. */
  readonly isLeaving: boolean;
  /** In phase `off`: another signer has taken over, so the parent may still have a DS. */
  readonly isHandedOver?: true | undefined;
  /** What a change of the policy has asked for, until it is reached. */
  readonly shape: "single" | "pair" | null;
  /** When all servers were seen to serve this phase. Its waits begin then. */
  readonly servedAt: number | null;
  /** The signatures of a server that has missed this phase have expired by then. */
  readonly staleUntil: number;
  readonly zoneTtl: Cached;
  readonly dnskeyTtl: Cached;
  readonly ds: ParentDs;
  readonly obstacles: Obstacles;
}

export const NO_OBSTACLES: Obstacles = { servers: [], parent: "", keys: "" };

/** Begins the obstacle of DS records that fit no key. Version 0.3.0 writes it too, and would not clear a flag. */
export const DS_MISMATCH = "the parent of";
/** The obstacle if it is of that kind, else "". */
export const mismatchIn = (obstacle: string): string =>
  obstacle.startsWith(DS_MISMATCH) ? obstacle : "";

export const NO_DS: ParentDs = {
  standing: "early",
  ttlSecs: null,
  changedAt: null,
  isConfirmed: false,
};

/** RSASHA1 has another number for zones with NSEC3 (RFC 5155 §2). */
const WITHOUT_NSEC3 = 5;

const specs = new WeakMap<KeyState, SigningSpec>();

export function specOf(state: KeyState): SigningSpec {
  const known = specs.get(state);
  if (known !== undefined) return known;
  const { step, keys, isLeaving, policy, schedule } = state;
  const hasCds = !isLeaving && state.ds.standing !== "early";
  const spec: SigningSpec = {
    step,
    keys: keys.map(({ role, since, side, restingSide, isPublicOnly, ...use }) => {
      return { ...use, isForParent: hasCds && use.isForParent };
    }),
    deletesDs: isLeaving,
    ...(state.isHandedOver && { isHandedOver: true }),
    dnskeyTtlSecs: policy.dnskeyTtlSecs,
    denial: keys.some(({ algorithm }) => algorithm === WITHOUT_NSEC3) ? "nsec" : state.denial,
    schedule,
  };
  specs.set(state, spec);
  return spec;
}

export const signs = (key: KeyUse): boolean => key.signsKeys || key.signsZone;

/** The keys whose private halves are needed now. */
export function signingKeyIds(state: KeyState): string[] {
  return state.keys.filter(signs).map(({ id }) => id);
}

/** A key that does all that its role asks. */
export function activeKey(key: PublicKey, role: Role, since: number): ZoneKey {
  const { id, algorithm, tag, dnskey } = key;
  const jobs = {
    signsKeys: role !== "zsk",
    signsZone: role !== "ksk",
    isForParent: role !== "zsk",
  };
  return { id, algorithm, tag, dnskey, isPublished: true, ...jobs, role, since };
}

/** Of a zone that begins to be signed. All keys are used, in the roles that their flags suggest. */
export function firstState(
  policy: SigningPolicy,
  keys: readonly PublicKey[],
  now: number,
): KeyState {
  const isEntry = (key: PublicKey): boolean => (flagsOf(dnskeyOf(key)) & 1) === 1;
  const roleOf = (key: PublicKey): Role => {
    const isPair = keys.some(
      (other) => other.algorithm === key.algorithm && isEntry(other) !== isEntry(key),
    );
    if (!isPair) return "csk";
    return isEntry(key) ? "ksk" : "zsk";
  };
  const { validitySecs, renewSecs } = policy;
  return {
    format: KEY_STATE_FORMAT,
    step: 1,
    policy,
    denial: policy.denial ?? "nsec",
    schedule: { validitySecs, renewSecs, since: now, serialOffset: 1 },
    keys: keys.map((key) => activeKey(key, roleOf(key), now)),
    removed: [],
    phase: "signing",
    since: now,
    isLeaving: false,
    shape: null,
    servedAt: null,
    staleUntil: now + validitySecs,
    zoneTtl: { ttlSecs: 0, until: 0 },
    dnskeyTtl: { ttlSecs: policy.dnskeyTtlSecs, until: 0 },
    ds: NO_DS,
    obstacles: NO_OBSTACLES,
  };
}

/** Jobs that are not given are those of the role. A key without its private half signs nothing. */
export interface ImportedKey extends Partial<Omit<KeyUse, keyof PublicKey>> {
  readonly key: PublicKey;
  readonly role: Role;
  readonly isPublicOnly?: boolean;
}

/** What is known of the zone as its former signer serves it. */
export interface Imported {
  readonly keys: readonly ImportedKey[];
  /** What our serial has to be ahead of that of the source. Not given: 1. */
  readonly serialOffset?: number | undefined;
  readonly denial?: SigningSpec["denial"] | undefined;
  readonly dnskeyTtlSecs?: number | undefined;
  readonly largestTtlSecs?: number | undefined;
}

/** Of a zone that is signed already. Keys that sign nothing stay until a rollover of their role. */
export function importedState(policy: SigningPolicy, imported: Imported, now: number): KeyState {
  const { serialOffset = 1, dnskeyTtlSecs = 0, largestTtlSecs = 0 } = imported;
  const first = firstState(policy, [], now);
  const keys = imported.keys.map(({ key, role, ...given }): ZoneKey => {
    const usual = activeKey(key, role, now);
    const { isPublished = true, signsKeys = usual.signsKeys, signsZone = usual.signsZone } = given;
    const { isForParent = usual.isForParent && isPublished && signsKeys } = given;
    const jobs = { isPublished, signsKeys, signsZone, isForParent };
    return { ...usual, ...jobs, ...(given.isPublicOnly && { isPublicOnly: true }) };
  });
  return {
    ...first,
    denial: policy.denial ?? imported.denial ?? "nsec",
    schedule: { ...first.schedule, serialOffset: serialOffset >>> 0 },
    keys,
    phase: "steady",
    zoneTtl: { ttlSecs: largestTtlSecs, until: 0 },
    dnskeyTtl: { ttlSecs: Math.max(dnskeyTtlSecs, policy.dnskeyTtlSecs), until: 0 },
    ds: { ...NO_DS, standing: "wanted" },
  };
}

/** Tells a state from the fault that stands for a row which cannot be read. */
export function isKeyState(value: object | null | undefined): value is KeyState {
  return value !== null && value !== undefined && "format" in value;
}
