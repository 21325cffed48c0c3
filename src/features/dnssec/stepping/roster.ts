// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks the servers of a cluster for key rollovers: which signer makes the steps of rollovers (the
 * "stepper"), and which servers are absent and may still serve old signatures. In a
 * `ClusterDocument`, `members` are the voters, and `subscribers` the followers, which only copy
 * from the cluster.
 *
 * A cluster forgets an absent follower after a day or a restart, but the follower serves its
 * signatures until they expire. So the store keeps a "roster": a row for each follower, and for
 * each server that an operator has dismissed with `azimuth dnssec confirm absent`.
 */
import { getCluster } from "../../../cluster/access.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import type { ClusterDocument } from "../../../state/revision/documents.ts";
import type { Write } from "../../../state/store/transaction.ts";
import { OTHER_ZONES_SCOPE } from "../key-book.ts";

export interface RosterEntry {
  /** When it went missing or was dismissed, in UNIX seconds. Null while it can be reached. */
  readonly absentSince: number | null;
  /** Rollovers do not wait for it, until it has returned. */
  readonly isDismissed: boolean;
  /**
   * It is a secondary of a zone, and no server of the cluster. It has a row only because it was
   * dismissed.
   */
  readonly isSecondary?: boolean;
}

export type Roster = ReadonlyMap<string, RosterEntry>;

const PREFIX = "server ";
const PRESENT: RosterEntry = { absentSince: null, isDismissed: false };

export function readRoster({ store }: Host): Roster {
  const rows = store.reader.list(OTHER_ZONES_SCOPE, PREFIX);
  return new Map(rows.map(({ key, value }) => [key.slice(PREFIX.length), decodeEntry(value)]));
}

function decodeEntry(value: Uint8Array): RosterEntry {
  try {
    return { ...PRESENT, ...JSON.parse(new TextDecoder().decode(value)) };
  } catch {
    return PRESENT;
  }
}

/** An `entry` of null deletes the row. */
export function createRosterWrite(name: string, entry: RosterEntry | null): Write {
  const value = entry && new TextEncoder().encode(JSON.stringify(entry));
  return { kind: "put", scope: OTHER_ZONES_SCOPE, key: PREFIX + name, value };
}

/** Null without a cluster. Rejects if its thread does not answer. */
export async function askFleet(host: Host): Promise<ClusterDocument | null> {
  if (!host.data.node.cluster) return null;
  const reply = await getCluster(host.services).ask({ kind: "fleet" });
  if (reply.kind !== "answer") throw new Error(reply.detail);
  return reply.value as ClusterDocument;
}

/**
 * Chooses the signer that makes the steps: the leader if it is a signer, or else the first by name.
 * Signers that cannot save keys come last. Returns "" while the cluster accepts no changes.
 */
export function chooseStepper({ members, leader, trouble }: ClusterDocument): string {
  const signers = members.filter(({ report }) => report?.signing === "signer");
  const able = signers.filter(({ report }) => !report?.cannotAddKeys);
  const names = (able.length > 0 ? able : signers).map(({ name }) => name).sort();
  if (trouble !== "") return "";
  return names.includes(leader) ? leader : (names[0] ?? "");
}

export function listPresentServers(fleet: ClusterDocument | null) {
  const members = fleet?.members.filter(({ role }) => role !== "unreachable") ?? [];
  return [...members, ...(fleet?.subscribers ?? [])];
}

/**
 * Returns the writes that bring the roster up to date. Servers that were absent for more than
 * `keptSecs` are removed.
 */
export function planRosterWrites(
  roster: Roster,
  fleet: ClusterDocument,
  now: number,
  keptSecs: number,
): Write[] {
  const present = new Set(listPresentServers(fleet).map(({ name }) => name));
  const members = new Set(fleet.members.map(({ name }) => name));
  const followers = [...(fleet.subscribers ?? []), ...(fleet.absentSubscribers ?? [])];
  const names = new Set([...roster.keys(), ...followers.map(({ name }) => name)]);

  return [...names].flatMap((name) => {
    const entry = roster.get(name);
    const absentSince = entry?.absentSince ?? null;
    if (entry?.isSecondary) return [];
    // A member has a row only while it is dismissed, so its return deletes the row.
    if (members.has(name)) return present.has(name) && entry ? createRosterWrite(name, null) : [];
    if (present.has(name))
      return entry && absentSince === null ? [] : createRosterWrite(name, PRESENT);
    // An absent follower gets the time at which it was first missed, and later loses its row.
    if (absentSince === null) return createRosterWrite(name, { ...PRESENT, absentSince: now });
    return now - absentSince > keptSecs ? createRosterWrite(name, null) : [];
  });
}

/**
 * Lists the unreachable servers: `awaited` may still serve signatures, and `excused` are not waited
 * for. A follower is excused after `validitySecs`, when its signatures have expired. A member may
 * be a signer that renews its own, so it is excused only by a dismissal.
 */
export function classifyAbsentServers(
  roster: Roster,
  fleet: ClusterDocument,
  now: number,
  validitySecs: number,
): { readonly awaited: string[]; readonly excused: ReadonlySet<string> } {
  const present = new Set(listPresentServers(fleet).map(({ name }) => name));
  const members = fleet.members.map(({ name }) => name);
  const absentFollowers = (fleet.absentSubscribers ?? []).map(({ name }) => name);
  const absent = [...new Set([...members, ...absentFollowers, ...roster.keys()])].filter(
    (name) => !present.has(name) && !roster.get(name)?.isSecondary,
  );

  const isExcused = (name: string): boolean => {
    const { absentSince, isDismissed } = roster.get(name) ?? PRESENT;
    return isDismissed || (!members.includes(name) && now > (absentSince ?? now) + validitySecs);
  };
  const excused = new Set(absent.filter(isExcused));
  return { awaited: absent.filter((name) => !excused.has(name)), excused };
}
