// SPDX-License-Identifier: Apache-2.0
/**
 * The phases of a zone's keys as a table: what each waits for, and what happens to the keys at its end.
 *
 * RFC 6781 §4.1.1.1 ZSK, §4.1.2 KSK, §4.1.3 single key, §4.1.4 algorithm; RFC 7583 §3 the waits;
 * RFC 8078 §4 removal of the DS.
 */
import type { KeyState, Phase, ZoneKey } from "./key-state.ts";

/** `zone`, `dnskey`: those records of the phase before have left the caches. `ds`: so has the old DS. */
export type Wait = "zone" | "dnskey" | "ds";

interface PhaseRow {
  readonly waits: readonly Wait[];
  readonly next: Phase;
  /** What happens at its end, in words. */
  readonly text: string;
  /** What becomes of a key then; null if it is removed. */
  readonly change: (key: ZoneKey, all: readonly ZoneKey[]) => ZoneKey | null;
}

/** For a DS whose TTL was never seen: that of most top-level domains. */
export const DS_TTL_UNKNOWN_SECS = 86_400;

/** Where a new key can sign the zone, it does so alone. */
function handOver(key: ZoneKey, all: readonly ZoneKey[]): ZoneKey {
  if (key.side === "new") return { ...key, signsZone: key.role !== "ksk" };
  const hasHeir = all.some(
    ({ side, role, algorithm }) => side === "new" && role !== "ksk" && algorithm === key.algorithm,
  );
  if (!hasHeir) return key;
  const isKept = key.role === "csk" && key.side === undefined;
  return { ...key, signsZone: false, role: isKept ? "ksk" : key.role };
}

const withNewCds = (key: ZoneKey): ZoneKey => {
  return { ...key, isForParent: key.side === "new" && key.role !== "zsk" };
};
const finish = ({ side, ...key }: ZoneKey): ZoneKey | null => (side === "old" ? null : key);

const ROWS: Readonly<Record<Exclude<Phase, "steady" | "off">, PhaseRow>> = {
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
    change: handOver,
  },
  "zsk-active": {
    waits: ["zone"],
    next: "steady",
    text: "the rollover ends, and unused keys are removed",
    change: finish,
  },
  "ksk-published": {
    waits: ["dnskey"],
    next: "ksk-ds",
    text: "CDS and CDNSKEY name the new key, and its DS can go to the parent",
    change: (key, all) => withNewCds(handOver(key, all)),
  },
  "ksk-ds": {
    waits: ["ds", "zone"],
    next: "steady",
    text: "the old key is removed",
    change: finish,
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
    change: withNewCds,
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
    change: finish,
  },
};

const LEAVING: PhaseRow = {
  waits: ["ds"],
  next: "off",
  text: "the zone is no longer signed",
  change: () => null,
};

/** Null if nothing is under way. */
export function phaseRow({ phase, isLeaving, keys }: KeyState): PhaseRow | null {
  if (isLeaving) return LEAVING;
  if (phase === "steady" || phase === "off") return null;
  // A KSK has left no signatures in the zone.
  const isKskAlone = keys.every(({ side, role }) => side !== "old" || role === "ksk");
  return phase === "ksk-ds" && isKskAlone ? { ...ROWS[phase], waits: ["ds"] } : ROWS[phase];
}

export function awaitsParent(state: KeyState): boolean {
  return phaseRow(state)?.waits.includes("ds") === true;
}

/** When the phase may end; null while that depends on something that has not been seen yet. */
export function phaseEnd(state: KeyState): number | null {
  const row = phaseRow(state);
  const { servedAt, zoneTtl, dnskeyTtl, ds, policy } = state;
  if (row === null || servedAt === null) return null;
  if (awaitsParent(state) && ds.changedAt === null) return null;
  // Nobody was given a DS while it was too early for one.
  const dsTtlSecs = ds.ttlSecs ?? (ds.standing === "early" ? 0 : DS_TTL_UNKNOWN_SECS);
  const ends: Record<Wait, number> = {
    zone: zoneTtl.until,
    dnskey: dnskeyTtl.until,
    // As long as caches have the old CDS, the parent may go back to it.
    ds: Math.max(ds.changedAt ?? 0, dnskeyTtl.until) + dsTtlSecs,
  };
  return Math.max(...row.waits.map((wait) => ends[wait])) + policy.marginSecs;
}
