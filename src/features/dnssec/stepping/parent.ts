// SPDX-License-Identifier: Apache-2.0
/** Observes the DS records of a zone at its parent, and the DNSKEY records at its other providers. */
import { Type } from "../../../dns/protocol/iana.ts";
import { nameFromText, nameToText, parentName } from "../../../dns/protocol/names.ts";
import { digest } from "../../../runtime/keys/key-pair.ts";
import {
  type DigestType,
  DNSKEY_HEAD_SIZE,
  DS_HASHES,
  dnskeyOf,
  dsRdata,
  keyOfDnskey,
} from "../../../serving/sign/key-records.ts";
import { DS_MISMATCH } from "../../../serving/sign/key-state.ts";
import type { ParentView } from "../../../serving/sign/key-steps.ts";
import type { PublicKey } from "../../../serving/sign/types.ts";
import { parseServer, type ServerAddress } from "../../../steering/resource/server-address.ts";
import type { SigningPolicy } from "../../../steering/resource/types.ts";
import type { Asker, Found } from "./ask.ts";
import type { NamedServer, ParentServers } from "./parent-servers.ts";

export interface ParentAnswers {
  /** Of each server that has answered. */
  readonly sets: readonly Found[];
  /** Why not all have; "" if they have. */
  readonly trouble: string;
}

export interface Parents {
  /** `serversMax`: of those that are looked up. */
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

/** The zones of this server, as parents. */
export interface OwnZones {
  has(apex: string): boolean;
  /** The RRset of a name in one of them; null while the zone is not served. */
  rrset(apex: string, name: Uint8Array, type: number): Found | null;
  /** Secondaries of the zone that lack its present version. */
  behind(apex: string): Promise<readonly string[]>;
}

export function createParents(asker: Asker, servers: ParentServers, own: OwnZones): Parents {
  const askOne = async ({ name, addresses }: NamedServer, apex: Uint8Array) => {
    let found: Found | string = "it has no address";
    for (const address of addresses) {
      found = await asker.rrset(address, apex, Type.DS);
      if (typeof found !== "string") return found;
    }
    return `${name}: ${found}`;
  };
  const ownOf: Parents["ownOf"] = (apex, { parents }) =>
    parents.length > 0 ? null : ownParent(own, nameFromText(apex)!);
  return {
    ownOf,
    async ask(apex, policy, serversMax) {
      const name = nameFromText(apex)!;
      const here = ownOf(apex, policy);
      if (here !== null) return askOwn(own, here, name);
      const given = policy.parents.map((text) => ({ name: text, addresses: [addressOf(text)] }));
      const list = given.length > 0 ? given : await servers.find(apex);
      if (typeof list === "string") return { sets: [], trouble: list };
      const asked = given.length > 0 ? list : list.slice(0, serversMax);
      const answers = await Promise.all(asked.map((one) => askOne(one, name)));
      const trouble = answers.find((one) => typeof one === "string") ?? "";
      return { sets: answers.filter((one) => typeof one !== "string"), trouble };
    },
    async askProviders(apex, { providers }) {
      const ask = async (text: string): Promise<[string, ProviderKeys | string]> => {
        const found = await asker.rrset(addressOf(text), nameFromText(apex)!, Type.DNSKEY);
        if (typeof found === "string") return [text, found];
        const sound = found.rdatas.filter(({ length }) => length > DNSKEY_HEAD_SIZE);
        return [
          text,
          { keys: sound.map((one) => keyOfDnskey(one, digest)), ttlSecs: found.ttlSecs },
        ];
      };
      return new Map(await Promise.all(providers.map(ask)));
    },
  };
}

const addressOf = (text: string): ServerAddress => parseServer(text, 53) as ServerAddress;

/** Null if the parent is no zone of this server. */
function ownParent(own: OwnZones, name: Uint8Array): string | null {
  const between: Uint8Array[] = [];
  for (let at = parentName(name); at !== null; at = parentName(at)) {
    const parent = nameToText(at);
    if (!own.has(parent)) {
      between.push(at);
      continue;
    }
    return between.some((one) => own.rrset(parent, one, Type.NS)?.rdatas.length) ? null : parent;
  }
  return null;
}

async function askOwn(own: OwnZones, parent: string, name: Uint8Array): Promise<ParentAnswers> {
  const found = own.rrset(parent, name, Type.DS);
  if (found === null) return { sets: [], trouble: `${parent} is not served yet` };
  const [trouble = ""] = await own.behind(parent);
  return { sets: [found], trouble };
}

export function isDsOf(ds: Uint8Array, apex: Uint8Array, key: PublicKey): boolean {
  if (ds.length < 4 || ds[2] !== key.algorithm || !(ds[3]! in DS_HASHES)) return false;
  return Buffer.compare(ds, dsRdata(apex, dnskeyOf(key), ds[3] as DigestType, digest)) === 0;
}

/** Keys are compared by their digests: a tag says nothing. */
export function viewOf(
  { sets, trouble }: ParentAnswers,
  apex: string,
  keys: readonly PublicKey[],
): ParentView {
  const name = nameFromText(apex)!;
  const isIn = (key: PublicKey) => (set: Found) => set.rdatas.some((ds) => isDsOf(ds, name, key));
  const idsOf = (list: readonly PublicKey[]): string[] => list.map(({ id }) => id);
  const atAny = keys.filter((key) => sets.some(isIn(key)));
  const filled = sets.filter(({ rdatas }) => rdatas.length > 0);
  return {
    isComplete: trouble === "",
    atAll: idsOf(atAny.filter((key) => sets.every(isIn(key)))),
    atAny: idsOf(atAny),
    algorithms: [...new Set(filled.flatMap(({ rdatas }) => rdatas.map((ds) => ds[2] ?? 0)))],
    ttlSecs: filled.length === 0 ? null : Math.max(...filled.map(({ ttlSecs }) => ttlSecs)),
  };
}

/** Words for DS records of which none matches one of `keys`; "" if one does, or if there are none. */
export function foreignDsText(
  answers: ParentAnswers,
  apex: string,
  keys: readonly PublicKey[],
  replace = "the DS replaced by that of `azimuth dnssec ds`",
): string {
  const { atAny, algorithms } = viewOf(answers, apex, keys);
  if (atAny.length > 0 || algorithms.length === 0) return "";
  const all = answers.sets.flatMap(({ rdatas }) => rdatas);
  const tags = [...new Set(all.map((ds) => (ds[0]! << 8) | ds[1]!))].sort((a, b) => a - b);
  const found = `${DS_MISMATCH} ${apex} has a DS for key ${tags.join(" and ")}`;
  if (keys.some(({ tag }) => tags.includes(tag))) {
    return `${found} with a wrong digest or algorithm. Have ${replace}`;
  }
  return `${found}, which does not sign the zone's keys. Import that key with \`azimuth dnssec import\`, or have ${keys.length > 0 ? replace : "the DS removed"}`;
}
