// SPDX-License-Identifier: Apache-2.0
/**
 * The servers that belong to the cluster, with their public keys. The store has the rows. A server needs them
 * before it has a store, so it keeps a copy that begins with what it got when it joined.
 *
 * Invariant
 *   never-older   An entry gives way only to one of a higher generation. So a store that is catching up, or one
 *                 from a backup, does not let a removed server in again.
 */
import type { X509Certificate } from "node:crypto";
import { reasonOf } from "../../base/common/reason.ts";
import { type NamedAddress, peerAddress } from "../../state/config/listen.ts";
import type { ClusterConfig } from "../../state/config/node/cluster.ts";
import { decodeRow, MEMBERS_SCOPE, type Member } from "../../state/store/member-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { identityPath, isIssued, readIdentity, writeIdentity } from "./files.ts";

export interface Roster {
  /** Also those that were removed. */
  readonly members: ReadonlyMap<string, Member>;
  voters(): readonly NamedAddress[];
  /** Whether that server has this key. Without `asVoter` any role will do. */
  accepts(name: string, key: string, asVoter: boolean): boolean;
  merge(members: Iterable<Member>): void;
  /** Takes the rows of the store. */
  read(reader: StoreReader): void;
}

/** A cluster as its thread has it. No roster: the certificates are the operator's. */
export type WithRoster<Cluster> = Cluster & { readonly roster?: Roster | undefined };

export const NOT_LISTED = "its key is not that of a server of this cluster";

export const keyIn = (certificate: X509Certificate | undefined): string =>
  certificate?.publicKey.export({ type: "spki", format: "der" }).toString("base64") ?? "";

export const membersText = (members: Iterable<Member>): string =>
  `${JSON.stringify([...members], null, 1)}\n`;

export function votersIn(members: Iterable<Member>): NamedAddress[] {
  return [...members].flatMap(({ name, role, isRemoved, isPending, address: text }) => {
    const address = role === "voter" && !isRemoved && !isPending ? peerAddress(text) : null;
    return address === null ? [] : { name, address };
  });
}

/** Throws if the copy cannot be read. */
export function openRoster(stateFolder: string): Roster {
  const members = new Map(readCopy(stateFolder).map((one) => [one.name, one]));
  let voters = votersIn(members.values());
  let isSaved = true;
  let digest: number | undefined;
  const merge = (others: Iterable<Member>): void => {
    for (const one of others) {
      if (one.generation <= (members.get(one.name)?.generation ?? 0)) continue;
      members.set(one.name, one);
      isSaved = false;
    }
    if (isSaved) return;
    voters = votersIn(members.values());
    try {
      writeIdentity(stateFolder, { members: membersText(members.values()) });
      isSaved = true;
    } catch {
      // The next call tries again. The store reports a full disk.
    }
  };
  return {
    members,
    merge,
    voters: () => voters,
    accepts(name, key, asVoter) {
      const member = members.get(name);
      return member?.key === key && !member.isRemoved && (member.role === "voter" || !asVoter);
    },
    read(reader) {
      try {
        const head = reader.head();
        const rows = head.digest === digest ? [] : reader.list(MEMBERS_SCOPE);
        merge(rows.map(({ value }) => decodeRow<Member>(value)));
        ({ digest } = head);
      } catch {
        // A store that cannot be read is reported elsewhere, and the copy still holds.
      }
    },
  };
}

/** Tells whether a server was removed, by the latest rows. */
export function removalsIn(roster: Roster | undefined, file: { readonly reader: StoreReader }) {
  return (name: string): boolean => {
    roster?.read(file.reader);
    return roster?.members.get(name)?.isRemoved === true;
  };
}

function readCopy(stateFolder: string): readonly Member[] {
  try {
    return JSON.parse(readIdentity(stateFolder, "members"));
  } catch (error) {
    const file = identityPath(stateFolder, "members");
    throw new Error(`${file}: ${reasonOf(error)}. Copy it from a voter, or run azimuth join again`);
  }
}

/** The voters of the roster replace those that the configuration got when this server joined. */
export function withRoster(
  cluster: ClusterConfig,
  { name, stateFolder }: { readonly name: string; readonly stateFolder: string },
): WithRoster<ClusterConfig> {
  if ("etcd" in cluster || !isIssued(stateFolder, cluster.files)) return cluster;
  const roster = openRoster(stateFolder);
  if ("follow" in cluster)
    return {
      ...cluster,
      roster,
      get follow() {
        return roster.voters().length > 0 ? roster.voters() : cluster.follow;
      },
    };
  // A server that has lost its log must look for the others, or it would found a second cluster.
  const known = roster.voters().filter((one) => one.name !== name);
  const written = cluster.servers.filter((one) => !known.some((other) => other.name === one.name));
  return { ...cluster, roster, servers: [...written, ...known] };
}
