// SPDX-License-Identifier: Apache-2.0
/**
 * The phases of DNSSEC key rollovers as a table: what each phase waits for, which phase follows,
 * and how the keys change at its end.
 *
 * A key's `side` is "new" if the running rollover brings it in, "old" if it removes it, and
 * undefined otherwise. A CSK is a single key with the roles of both KSK and ZSK.
 *
 * RFC 6781 §4.1.1.1 ZSK, §4.1.2 KSK, §4.1.3 single key, §4.1.4 algorithm; RFC 7583 §3 the waits;
 * RFC 8078 §4 removal of the DS.
 */
import type { KeyState, Phase, ZoneKey } from "./key-state.ts";

/**
 * What a phase waits for. `zone`: the zone's signatures from the previous phase have expired from
 * caches. `dnskey`: the previous DNSKEY set has. `ds`: the parent has changed the DS, and the old
 * one has expired.
 */
export type Wait = "zone" | "dnskey" | "ds";

interface PhaseRow {
  readonly waits: readonly Wait[];
  readonly next: Phase;
  /** What happens at its end, in words. */
  readonly text: string;
  /** The key as it is after the phase; null if it is removed. */
  readonly change: (key: ZoneKey, all: readonly ZoneKey[]) => ZoneKey | null;
}

/** Assumed for a DS whose TTL was never observed. It is the TTL that most top-level domains use. */
export const DS_TTL_UNKNOWN_SECS = 86_400;

/**
 * Returns a key as it is once the new keys sign the zone. A new ZSK or CSK begins to sign. Any
 * other key stops, if a new key of its algorithm takes over.
 */
function handOverZoneSigning(key: ZoneKey, allKeys: readonly ZoneKey[]): ZoneKey {
  if (key.side === "new") return { ...key, signsZone: key.role !== "ksk" };

  const hasSuccessor = allKeys.some(
    ({ side, role, algorithm }) => side === "new" && role !== "ksk" && algorithm === key.algorithm,
  );
  if (!hasSuccessor) return key;

  // A CSK that the rollover does not remove is being split into a pair, and goes on as the KSK.
  const staysAsKsk = key.role === "csk" && key.side === undefined;
  return { ...key, signsZone: false, role: staysAsKsk ? "ksk" : key.role };
}

/** Only the new KSK or CSK gets a CDS and a CDNSKEY. */
const pointCdsAtNewKey = (key: ZoneKey): ZoneKey => {
  return { ...key, isForParent: key.side === "new" && key.role !== "zsk" };
};
/** Removes an old key, and clears the side of a new one. */
const finishRollover = ({ side, ...key }: ZoneKey): ZoneKey | null => (side === "old" ? null : key);

const PHASE_ROWS: Readonly<Record<Exclude<Phase, "steady" | "off">, PhaseRow>> = {
  signing: {
    waits: ["zone", "dnskey"],
    next: "steady",
    text: "CDS and CDNSKEY are published, and the DS can go to the parent",
    change: (key) => key,
  },
  "zsk-published": {
    waits: ["dnskey"],
    next: "zsk-active",
    text: "the new key begins to sign the zone",
    change: handOverZoneSigning,
  },
  "zsk-active": {
    waits: ["zone"],
    next: "steady",
    text: "the rollover ends, and unused keys are removed",
    change: finishRollover,
  },
  "ksk-published": {
    waits: ["dnskey"],
    next: "ksk-ds",
    text: "CDS and CDNSKEY name the new key, and its DS can go to the parent",
    change: (key, all) => pointCdsAtNewKey(handOverZoneSigning(key, all)),
  },
  "ksk-ds": {
    waits: ["ds", "zone"],
    next: "steady",
    text: "the old key is removed",
    change: finishRollover,
  },
  "algorithm-signing": {
    waits: ["zone"],
    next: "algorithm-published",
    text: "the DNSKEY records of the new algorithm are published",
    change: (key) =>
      key.side === "new" ? { ...key, isPublished: true, signsKeys: key.role !== "zsk" } : key,
  },
  "algorithm-published": {
    waits: ["dnskey"],
    next: "algorithm-ds",
    text: "CDS and CDNSKEY name the new key, and its DS can go to the parent",
    change: pointCdsAtNewKey,
  },
  "algorithm-ds": {
    waits: ["ds"],
    next: "algorithm-withdrawn",
    text: "the DNSKEY records of the old algorithm are removed",
    change: (key) => (key.side === "old" ? { ...key, isPublished: false, signsKeys: false } : key),
  },
  "algorithm-withdrawn": {
    waits: ["dnskey"],
    next: "steady",
    text: "the signatures of the old algorithm are removed",
    change: finishRollover,
  },
};

/** The row that applies while signing is being turned off. */
const LEAVING: PhaseRow = {
  waits: ["ds"],
  next: "off",
  text: "the zone is no longer signed",
  change: () => null,
};

/** The row of the current phase; null if no change is under way. */
export function findPhaseRow({ phase, isLeaving, keys }: KeyState): PhaseRow | null {
  // `isLeaving`: signing is being turned off, which pauses any rollover.
  if (isLeaving) return LEAVING;
  if (phase === "steady" || phase === "off") return null;

  // A KSK has made no signatures in the zone, so its removal need not wait for them.
  const isKskAlone = keys.every(({ side, role }) => side !== "old" || role === "ksk");
  return phase === "ksk-ds" && isKskAlone
    ? { ...PHASE_ROWS[phase], waits: ["ds"] }
    : PHASE_ROWS[phase];
}

export function awaitsParent(state: KeyState): boolean {
  return findPhaseRow(state)?.waits.includes("ds") === true;
}

/**
 * The earliest end of the phase, in UNIX seconds; null while it depends on something that has not
 * been observed yet.
 */
export function computePhaseEnd(state: KeyState): number | null {
  const row = findPhaseRow(state);
  // `servedAt`: when all servers were seen to serve this phase. `ds.changedAt`: when the parent was
  // first seen with the change of the DS. `zoneTtl.until` and `dnskeyTtl.until`: when the
  // signatures and the DNSKEY set of the previous phase have left all caches.
  const { servedAt, zoneTtl, dnskeyTtl, ds, policy } = state;
  if (row === null || servedAt === null) return null;
  if (awaitsParent(state) && ds.changedAt === null) return null;

  // While the standing is `early` no DS was handed out, so none can be cached.
  const dsTtlSecs = ds.ttlSecs ?? (ds.standing === "early" ? 0 : DS_TTL_UNKNOWN_SECS);
  const ends: Record<Wait, number> = {
    zone: zoneTtl.until,
    dnskey: dnskeyTtl.until,
    // As long as caches have the old CDS, the parent may go back to it.
    ds: Math.max(ds.changedAt ?? 0, dnskeyTtl.until) + dsTtlSecs,
  };
  return Math.max(...row.waits.map((wait) => ends[wait])) + policy.marginSecs;
}
