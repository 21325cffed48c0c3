// SPDX-License-Identifier: Apache-2.0
/**
 * The state of a zone's DNSSEC keys: the keys, the phase of their rollover, and what it waits for.
 * It is one row of the store, without secrets, and the signing spec (types.ts) is derived from it.
 * It holds the policy too, so a zone stays signed and renewed when its `dnssec` setting is removed.
 *
 * Times are seconds of UNIX time. key-steps.ts and key-parent.ts have the changes of a state.
 */
import type { SigningPolicy } from "../../steering/resource/types.ts";
import { dnskeyOf, flagsOf } from "./key-records.ts";
import type { KeyUse, PublicKey, Schedule, SigningSpec } from "./types.ts";

/** A row of another format is not read. */
export const KEY_STATE_FORMAT = 1;
/** ECDSA P-256 with SHA-256. */
export const DEFAULT_ALGORITHM = 13;

export const ROLES = ["ksk", "zsk", "csk"] as const;
/** `csk`: a single key, which has both roles. */
export type Role = (typeof ROLES)[number];

/**
 * `signing`: the first keys are on their way into caches. `steady`: no rollover is under way.
 * `off`: the zone is no longer signed. The others are the steps of the three kinds of rollover
 * (key-phases.ts).
 */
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
  /** The start of its lifetime. */
  readonly since: number;
  /** "new" if the running rollover brings the key in, and "old" if it removes it. */
  readonly side?: "new" | "old" | undefined;
  /** Its side in a KSK rollover that is paused while the ZSK is replaced. */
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
  /**
   * `early`: caches may still have the unsigned zone, so no CDS is published. `wanted`: the parent
   * should get a DS. `seen`: the parent has one.
   */
  readonly standing: "early" | "wanted" | "seen";
  /** The largest TTL that was seen since the last change of the DS; null if none was. */
  readonly ttlSecs: number | null;
  /**
   * When the parent was first seen with the change that the current phase needs; null until then.
   */
  readonly changedAt: number | null;
  /** The operator has confirmed the change, so the parent need not be reachable. */
  readonly isConfirmed: boolean;
}

/**
 * What blocks the next phase, as texts for the operator. They are in the row so that every server
 * can show them.
 */
export interface Obstacles {
  /** About servers that do not serve the phase yet. */
  readonly servers: readonly string[];
  /** About the DS at the parent; "" if nothing blocks. */
  readonly parent: string;
  /** About the keys themselves; "" if nothing blocks. */
  readonly keys: string;
}

export interface KeyState {
  readonly format: number;
  /** Counts the changes of the signing spec, from 1. */
  readonly step: number;
  readonly policy: SigningPolicy;
  readonly denial: SigningSpec["denial"];
  readonly schedule: Schedule;
  readonly keys: readonly ZoneKey[];
  /** The most recently removed keys. Caches may have them, so their tags are not used again. */
  readonly removed: readonly Pick<PublicKey, "id" | "tag">[];
  readonly phase: Phase;
  /** When the phase began, or `isLeaving` changed. */
  readonly since: number;
  /** Signing is being turned off (`dnssec: off`). A rollover is paused meanwhile. */
  readonly isLeaving: boolean;
  /** In phase `off`: another signer has taken over, so the parent may still have a DS. */
  readonly isHandedOver?: true | undefined;
  /**
   * The keys that a change of the policy has asked for: a single one, or a KSK/ZSK pair. Null if no
   * change has asked for either. A rollover is due while the keys differ from it.
   */
  readonly shape: "single" | "pair" | null;
  /**
   * When all servers were seen to serve this phase; null until then. Its waits begin at that time.
   */
  readonly servedAt: number | null;
  /** The time by which the signatures of a server that has missed this phase have expired. */
  readonly staleUntil: number;
  /** For the records of the zone and their signatures. */
  readonly zoneTtl: Cached;
  /** For the DNSKEY set. */
  readonly dnskeyTtl: Cached;
  readonly ds: ParentDs;
  readonly obstacles: Obstacles;
}

export const NO_OBSTACLES: Obstacles = { servers: [], parent: "", keys: "" };

/** The first words of the obstacle that reports DS records which match no key. */
export const DS_MISMATCH = "the parent of";
/** Returns the obstacle if it is a DS mismatch, else "". */
export const keepIfDsMismatch = (obstacle: string): string =>
  obstacle.startsWith(DS_MISMATCH) ? obstacle : "";

export const NO_DS: ParentDs = {
  standing: "early",
  ttlSecs: null,
  changedAt: null,
  isConfirmed: false,
};

/** RSASHA1 (5) cannot be used with NSEC3, for which it has another number (RFC 5155 §2). */
const ALGORITHM_WITHOUT_NSEC3 = 5;

const specs = new WeakMap<KeyState, SigningSpec>();

export function signingSpecFromState(state: KeyState): SigningSpec {
  const cached = specs.get(state);
  if (cached !== undefined) return cached;

  const { step, keys, isLeaving, policy, schedule } = state;
  const hasCds = !isLeaving && state.ds.standing !== "early";
  const spec: SigningSpec = {
    step,
    /** Drops the fields that only rollovers need. */
    keys: keys.map(({ role, since, side, restingSide, isPublicOnly, ...use }) => {
      return { ...use, isForParent: hasCds && use.isForParent };
    }),
    deletesDs: isLeaving,
    ...(state.isHandedOver && { isHandedOver: true }),
    dnskeyTtlSecs: policy.dnskeyTtlSecs,
    denial: keys.some(({ algorithm }) => algorithm === ALGORITHM_WITHOUT_NSEC3)
      ? "nsec"
      : state.denial,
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

/** A published key that has all the jobs of its role. A "job" is one of the flags of `KeyUse`. */
export function makeActiveKey(key: PublicKey, role: Role, since: number): ZoneKey {
  const { id, algorithm, tag, dnskey } = key;
  const jobs = {
    signsKeys: role !== "zsk",
    signsZone: role !== "ksk",
    isForParent: role !== "zsk",
  };
  return { id, algorithm, tag, dnskey, isPublished: true, ...jobs, role, since };
}

/**
 * The state of a zone that begins to be signed. All keys are used, in the roles that their flags
 * suggest.
 */
export function createFirstKeyState(
  policy: SigningPolicy,
  keys: readonly PublicKey[],
  now: number,
): KeyState {
  // The Secure Entry Point flag marks a KSK (RFC 4034 §2.1.1).
  const hasSepFlag = (key: PublicKey): boolean => (flagsOf(dnskeyOf(key)) & 1) === 1;
  // If an algorithm has keys with and without the flag, they are KSKs and ZSKs. Otherwise each is a
  // CSK.
  const roleOf = (key: PublicKey): Role => {
    const isPair = keys.some(
      (other) => other.algorithm === key.algorithm && hasSepFlag(other) !== hasSepFlag(key),
    );
    if (!isPair) return "csk";
    return hasSepFlag(key) ? "ksk" : "zsk";
  };

  const { validitySecs, renewSecs } = policy;
  return {
    format: KEY_STATE_FORMAT,
    step: 1,
    policy,
    denial: policy.denial ?? "nsec",
    schedule: { validitySecs, renewSecs, since: now, serialOffset: 1 },
    keys: keys.map((key) => makeActiveKey(key, roleOf(key), now)),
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

/**
 * A key of the former signer. The flags of `KeyUse` that are left out follow from its role.
 * `isPublicOnly`: it comes without its private half, and so signs nothing.
 */
export interface ImportedKey extends Partial<Omit<KeyUse, keyof PublicKey>> {
  readonly key: PublicKey;
  readonly role: Role;
  readonly isPublicOnly?: boolean;
}

/** What is known of the zone as its former signer serves it. */
export interface Imported {
  readonly keys: readonly ImportedKey[];
  /** How far our serial must be ahead of that of the source. The default is 1. */
  readonly serialOffset?: number | undefined;
  readonly denial?: SigningSpec["denial"] | undefined;
  readonly dnskeyTtlSecs?: number | undefined;
  readonly largestTtlSecs?: number | undefined;
}

/**
 * The state of a zone that another signer has signed so far. Keys that sign nothing stay until a
 * rollover of their role.
 */
export function createImportedKeyState(
  policy: SigningPolicy,
  imported: Imported,
  now: number,
): KeyState {
  const { serialOffset = 1, dnskeyTtlSecs = 0, largestTtlSecs = 0 } = imported;
  const first = createFirstKeyState(policy, [], now);

  const keys = imported.keys.map(({ key, role, ...overrides }): ZoneKey => {
    const defaults = makeActiveKey(key, role, now);
    const {
      isPublished = true,
      signsKeys = defaults.signsKeys,
      signsZone = defaults.signsZone,
    } = overrides;
    const { isForParent = defaults.isForParent && isPublished && signsKeys } = overrides;
    const jobs = { isPublished, signsKeys, signsZone, isForParent };
    return { ...defaults, ...jobs, ...(overrides.isPublicOnly && { isPublicOnly: true }) };
  });

  return {
    ...first,
    denial: policy.denial ?? imported.denial ?? "nsec",
    /** `>>> 0` wraps the offset to 32 bits, as serials do. */
    schedule: { ...first.schedule, serialOffset: serialOffset >>> 0 },
    keys,
    phase: "steady",
    zoneTtl: { ttlSecs: largestTtlSecs, until: 0 },
    dnskeyTtl: { ttlSecs: Math.max(dnskeyTtlSecs, policy.dnskeyTtlSecs), until: 0 },
    ds: { ...NO_DS, standing: "wanted" },
  };
}

/** Distinguishes a state from the fault that replaces an unreadable row. */
export function isKeyState(value: object | null | undefined): value is KeyState {
  return value !== null && value !== undefined && "format" in value;
}
