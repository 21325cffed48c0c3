// SPDX-License-Identifier: Apache-2.0
/**
 * Observes the DS records of a zone at its parent, and the DNSKEY records at its other providers
 * (services that sign it too, RFC 8901), and compares them with the zone's keys. A parent that is a
 * zone of this server is read from the table; any other is queried.
 */
import { Type } from "../../../dns/protocol/iana.ts";
import { nameFromText, nameToText, parentName } from "../../../dns/protocol/names.ts";
import { digest } from "../../../runtime/keys/key-pair.ts";
import type { ParentView } from "../../../serving/sign/key-parent.ts";
import {
  type DigestType,
  DNSKEY_HEAD_SIZE,
  DS_HASHES,
  dnskeyOf,
  dsRdata,
  keyOfDnskey,
} from "../../../serving/sign/key-records.ts";
import { DS_MISMATCH } from "../../../serving/sign/key-state.ts";
import type { PublicKey } from "../../../serving/sign/types.ts";
import { parseServer, type ServerAddress } from "../../../steering/resource/server-address.ts";
import type { SigningPolicy } from "../../../steering/resource/types.ts";
import type { Asker, Found } from "./ask.ts";
import type { NamedServer, ParentServers } from "./parent-servers.ts";

export interface ParentAnswers {
  /** The DS RRset of each server that has answered. */
  readonly sets: readonly Found[];
  /** Why not all servers have answered; "" if they have. */
  readonly trouble: string;
  /** There is no parent to ask, and so no DS. */
  readonly lacksParent?: true;
}

export interface Parents {
  /**
   * Gets the zone's DS from a parent on this server, or else from the servers that the policy names
   * in `parents`, or else from the parent's name servers. `serversMax` limits only the last.
   */
  ask(apex: string, policy: SigningPolicy, serversMax?: number): Promise<ParentAnswers>;
  /** The zone of this server that is observed as the parent; null if there is none. */
  ownOf(apex: string, policy: SigningPolicy): string | null;
  /** What each of the other providers publishes, or why that is not known. */
  askProviders(apex: string, policy: SigningPolicy): Promise<Map<string, ProviderKeys | string>>;
}

export interface ProviderKeys {
  readonly keys: readonly PublicKey[];
  readonly ttlSecs: number;
}

export interface OwnZones {
  has(apex: string): boolean;
  /** The RRset of a name in one of them; null while the zone is not served. */
  rrset(apex: string, name: Uint8Array, type: number): Found | null;
  /** Secondaries of the zone that lack its present version. */
  behind(apex: string): Promise<readonly string[]>;
}

export function createParents(asker: Asker, servers: ParentServers, ownZones: OwnZones): Parents {
  const askServer = async ({ name, addresses }: NamedServer, apex: Uint8Array) => {
    let found: Found | string = "it has no address";
    for (const address of addresses) {
      found = await asker.rrset(address, apex, Type.DS);
      if (typeof found !== "string") return found;
    }
    return `${name}: ${found}`;
  };

  // A policy that names `parents` always has these queried, even if this server has the parent
  // zone.
  const findOwnParent: Parents["ownOf"] = (apex, { parents }) =>
    parents.length > 0 ? null : findLocalParent(ownZones, nameFromText(apex)!);

  return {
    ownOf: findOwnParent,
    async ask(apex, policy, serversMax) {
      const name = nameFromText(apex)!;
      const localParent = findOwnParent(apex, policy);
      if (localParent !== null) return readLocalDs(ownZones, localParent, name);

      const configured = policy.parents.map((text) => ({
        name: text,
        addresses: [parseAddress(text)],
      }));
      const parentServers = configured.length > 0 ? configured : await servers.find(apex);
      if ("trouble" in parentServers) return { sets: [], ...parentServers };
      const asked = configured.length > 0 ? parentServers : parentServers.slice(0, serversMax);

      const answers = await Promise.all(asked.map((server) => askServer(server, name)));
      const trouble = answers.find((answer) => typeof answer === "string") ?? "";
      return { sets: answers.filter((answer) => typeof answer !== "string"), trouble };
    },
    async askProviders(apex, { providers }) {
      const ask = async (text: string): Promise<[string, ProviderKeys | string]> => {
        const found = await asker.rrset(parseAddress(text), nameFromText(apex)!, Type.DNSKEY);
        if (typeof found === "string") return [text, found];
        const dnskeys = found.rdatas.filter(({ length }) => length > DNSKEY_HEAD_SIZE);
        return [
          text,
          { keys: dnskeys.map((dnskey) => keyOfDnskey(dnskey, digest)), ttlSecs: found.ttlSecs },
        ];
      };
      return new Map(await Promise.all(providers.map(ask)));
    },
  };
}

const parseAddress = (text: string): ServerAddress => parseServer(text, 53) as ServerAddress;

/**
 * Finds the closest zone of this server above `name`. Null if there is none, or if a delegation
 * lies in between.
 */
function findLocalParent(ownZones: OwnZones, name: Uint8Array): string | null {
  const between: Uint8Array[] = [];
  for (let ancestor = parentName(name); ancestor !== null; ancestor = parentName(ancestor)) {
    const parent = nameToText(ancestor);
    if (!ownZones.has(parent)) {
      between.push(ancestor);
      continue;
    }
    // NS records at a name in between show that the real parent is another zone.
    return between.some((cut) => ownZones.rrset(parent, cut, Type.NS)?.rdatas.length)
      ? null
      : parent;
  }
  return null;
}

async function readLocalDs(
  ownZones: OwnZones,
  parent: string,
  name: Uint8Array,
): Promise<ParentAnswers> {
  const found = ownZones.rrset(parent, name, Type.DS);
  if (found === null) return { sets: [], trouble: `${parent} is not served yet` };
  // The answer is incomplete while a secondary of the parent has an older version.
  const [trouble = ""] = await ownZones.behind(parent);
  return { sets: [found], trouble };
}

export function isDsOf(ds: Uint8Array, apex: Uint8Array, key: PublicKey): boolean {
  // A DS has the key tag in bytes 0 and 1, the algorithm in byte 2, and the digest type in byte 3
  // (RFC 4034 §5.1).
  if (ds.length < 4 || ds[2] !== key.algorithm || !(ds[3]! in DS_HASHES)) return false;
  return Buffer.compare(ds, dsRdata(apex, dnskeyOf(key), ds[3] as DigestType, digest)) === 0;
}

/**
 * Finds which keys have a DS at any (`atAny`) and at all (`atAll`) of the parent's servers that
 * have answered. Keys are compared by digest, because tags are not unique. `ttlSecs` is null if no
 * server has a DS.
 */
export function matchDsToKeys(
  { sets, trouble }: ParentAnswers,
  apex: string,
  keys: readonly PublicKey[],
): ParentView {
  const name = nameFromText(apex)!;
  const isIn = (key: PublicKey) => (set: Found) => set.rdatas.some((ds) => isDsOf(ds, name, key));
  const idsOf = (list: readonly PublicKey[]): string[] => list.map(({ id }) => id);
  const atAny = keys.filter((key) => sets.some(isIn(key)));
  const nonEmpty = sets.filter(({ rdatas }) => rdatas.length > 0);

  return {
    isComplete: trouble === "",
    atAll: idsOf(atAny.filter((key) => sets.every(isIn(key)))),
    atAny: idsOf(atAny),
    /** Byte 2 of a DS is its algorithm. */
    algorithms: [...new Set(nonEmpty.flatMap(({ rdatas }) => rdatas.map((ds) => ds[2] ?? 0)))],
    ttlSecs: nonEmpty.length === 0 ? null : Math.max(...nonEmpty.map(({ ttlSecs }) => ttlSecs)),
  };
}

/**
 * Describes DS records of which none matches one of `keys`. Returns "" if one does, or if there are
 * none. `replace` is the advice, and completes the sentence "Have …".
 */
export function describeForeignDs(
  answers: ParentAnswers,
  apex: string,
  keys: readonly PublicKey[],
  replace = "the DS replaced by that of `azimuth dnssec ds`",
): string {
  const { atAny, algorithms } = matchDsToKeys(answers, apex, keys);
  // Without any algorithm there is no DS at all.
  if (atAny.length > 0 || algorithms.length === 0) return "";

  const all = answers.sets.flatMap(({ rdatas }) => rdatas);
  // The first two bytes of a DS are the key tag.
  const tags = [...new Set(all.map((ds) => (ds[0]! << 8) | ds[1]!))].sort((a, b) => a - b);
  const finding = `${DS_MISMATCH} ${apex} has a DS for key ${tags.join(" and ")}`;
  if (keys.some(({ tag }) => tags.includes(tag))) {
    return `${finding} with a wrong digest or algorithm. Have ${replace}`;
  }
  return `${finding}, which does not sign the zone's keys. Import that key with \`azimuth dnssec import\`, or have ${keys.length > 0 ? replace : "the DS removed"}`;
}
