// SPDX-License-Identifier: Apache-2.0
/**
 * The roster lists the servers that belong to the cluster, with their public keys. Its rows are in
 * the store. A server needs them before it has a store, so it also keeps a copy in a file, which
 * starts with the entries that it received when it joined.
 *
 * Invariant
 *   never-older   An entry is replaced only by one of a higher generation. So a store that is catching
 *                 up, or one from a backup, does not readmit a removed server.
 */
import type { X509Certificate } from "node:crypto";
import { reasonOf } from "../../base/common/reason.ts";
import { type NamedAddress, parsePeerAddress } from "../../state/config/listen.ts";
import type { ClusterConfig } from "../../state/config/node/cluster.ts";
import { decodeRow, MEMBERS_SCOPE, type Member } from "../../state/store/member-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { identityPath, isIssued, readIdentity, writeIdentity } from "./files.ts";

export interface Roster {
  /** By name, including removed servers. */
  readonly members: ReadonlyMap<string, Member>;
  /** The voters, without the removed ones and those that have not connected yet. */
  voters(): readonly NamedAddress[];
  /** Whether that server is listed with this key. With `asVoter` it must also be a voter. */
  accepts(name: string, key: string, asVoter: boolean): boolean;
  /** Adopts the entries of a higher generation, and saves the copy. */
  merge(members: Iterable<Member>): void;
  read(reader: StoreReader): void;
}

/**
 * The settings of a cluster plus its roster. There is no roster if the operator provides the
 * certificates.
 */
export type WithRoster<Cluster> = Cluster & { readonly roster?: Roster | undefined };

export const NOT_LISTED = "its key is not that of a server of this cluster";

/** Returns the public key of a certificate as the roster lists it; "" without a certificate. */
export const readCertificateKey = (certificate: X509Certificate | undefined): string =>
  certificate?.publicKey.export({ type: "spki", format: "der" }).toString("base64") ?? "";

export const membersToJson = (members: Iterable<Member>): string =>
  `${JSON.stringify([...members], null, 1)}\n`;

export function listActiveVoters(members: Iterable<Member>): NamedAddress[] {
  return [...members].flatMap(({ name, role, isRemoved, isPending, address: text }) => {
    const address = role === "voter" && !isRemoved && !isPending ? parsePeerAddress(text) : null;
    return address === null ? [] : { name, address };
  });
}

/** Throws if the copy cannot be read. */
export function openRoster(stateFolder: string): Roster {
  const members = new Map(readCopy(stateFolder).map((member) => [member.name, member]));
  let voters = listActiveVoters(members.values());
  let isSaved = true;
  // The digest of the store at the last read. The rows are not read again while it is the same.
  let readDigest: number | undefined;

  const merge = (others: Iterable<Member>): void => {
    for (const member of others) {
      if (member.generation <= (members.get(member.name)?.generation ?? 0)) continue;
      members.set(member.name, member);
      isSaved = false;
    }

    if (isSaved) return;
    voters = listActiveVoters(members.values());
    try {
      writeIdentity(stateFolder, { members: membersToJson(members.values()) });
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
        const rows = head.digest === readDigest ? [] : reader.list(MEMBERS_SCOPE);
        // Called even without rows, because it retries a failed save.
        merge(rows.map(({ value }) => decodeRow<Member>(value)));
        ({ digest: readDigest } = head);
      } catch {
        // An unreadable store is reported elsewhere, and the copy remains valid.
      }
    },
  };
}

export function createRemovalCheck(
  roster: Roster | undefined,
  file: { readonly reader: StoreReader },
) {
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

/**
 * Adds the roster to the settings of a cluster. Its voters override those that were written into
 * the configuration when this server joined.
 */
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
  const otherVoters = roster.voters().filter((voter) => voter.name !== name);
  const configured = cluster.servers.filter(
    (server) => !otherVoters.some((voter) => voter.name === server.name),
  );
  return { ...cluster, roster, servers: [...configured, ...otherVoters] };
}
