// SPDX-License-Identifier: Apache-2.0
/** A challenge as a row of the store, and as the records that it adds to its zone. */
import * as z from "zod";
import { Class, Type } from "../../dns/protocol/iana.ts";
import type { ResourceRecord } from "../../dns/protocol/message.ts";
import { isSubdomain, nameFromText, nameToText, parentName } from "../../dns/protocol/names.ts";
import { equalRdata } from "../../dns/protocol/rdata.ts";
import { type RRset, rrsetKey } from "../../dns/zone/records.ts";
import type { StoreReader } from "./reader.ts";
import type { Write } from "./transaction.ts";

export const CHALLENGE_SCOPE = "acme";
/** Seconds. Resolvers that have asked for one challenge must soon see the next at the same name. */
const TTL_SECS = 5;

/** At a time: far more than are under way when every name of a large server is renewed at once. */
const CHALLENGES_MAX = 1000;
/** A zone can always have so many, whatever the others have: the names of a large certificate. */
const ZONE_RESERVE = 100;

const recordShape = z.object({
  owner: z.string(),
  type: z.int(),
  ttl: z.int(),
  rdata: z.string().describe("Base64."),
});

export const challengeShape = z.object({
  name: z.string(),
  zone: z.string(),
  value: z.string(),
  until: z.iso.datetime(),
  beside: z.array(recordShape).describe("Records that go with the last challenge below them."),
});

export interface ChallengePlace {
  readonly zone: string;
  readonly owner: Uint8Array;
  /** Copies of the wildcard records that the new name would hide (RFC 4592 §2.2.1). */
  readonly beside: readonly RRset[];
}

type SavedRecord = z.infer<typeof recordShape>;
export type Challenge = z.infer<typeof challengeShape>;

/** The keys of all challenges of a zone begin with this. */
export const zoneKeys = (zone: string): string => `${zone} `;

export const keyOf = ({ zone, name, value }: Challenge): string =>
  `${zoneKeys(zone)}${name} ${value}`;

/** Why the zone can have no further challenge; null if it can. */
export function whyFull(all: readonly Pick<Challenge, "zone">[], zone: string): string | null {
  if (all.length < CHALLENGES_MAX) return null;
  const own = all.filter((one) => one.zone === zone).length;
  return own < ZONE_RESERVE
    ? null
    : `there are ${all.length} challenges already, ${own} of them in this zone: remove some, or wait until they expire`;
}

export function putChallenge(challenge: Challenge): Write {
  const value = new TextEncoder().encode(JSON.stringify(challenge));
  return { kind: "put", scope: CHALLENGE_SCOPE, key: keyOf(challenge), value };
}

export function deleteChallenge(challenge: Challenge): Write {
  return { kind: "put", scope: CHALLENGE_SCOPE, key: keyOf(challenge), value: null };
}

/** Null for a row that is no challenge. */
export function decodeChallenge(value: Uint8Array): Challenge | null {
  try {
    return challengeShape.parse(JSON.parse(new TextDecoder().decode(value)));
  } catch {
    return null;
  }
}

export function challengeOf(place: ChallengePlace, value: string, until: string): Challenge {
  const { zone, owner, beside } = place;
  return { name: nameToText(owner), zone, value, until, beside: beside.flatMap(saved) };
}

/** Its TXT record, and the copies of wildcard records. */
export function recordsOf({ name, value, beside }: Challenge): ResourceRecord[] {
  const rdata = Uint8Array.from([value.length, ...Buffer.from(value, "latin1")]);
  const own = { owner: nameFromText(name)!, type: Type.TXT, class: Class.IN, ttl: TTL_SECS, rdata };
  return [own, ...beside.map(restored)];
}

/** Gives the function that takes the records of the running challenges out of an RRset. */
export function withoutChallenges(reader: StoreReader): (zone: string, rrset: RRset) => RRset {
  const challenges = reader
    .list(CHALLENGE_SCOPE)
    .flatMap(({ value }) => decodeChallenge(value) ?? []);
  const records = challenges.flatMap((one) =>
    recordsOf(one).map((record) => ({ ...record, zone: one.zone })),
  );
  const byKey = Map.groupBy(records, (one) => `${one.zone} ${rrsetKey(one)}`);
  return (zone, rrset) => {
    const own = byKey.size === 0 ? undefined : byKey.get(`${zone} ${rrsetKey(rrset)}`);
    if (own === undefined) return rrset;
    const isLasting = (rdata: Uint8Array) =>
      !own.some((one) => equalRdata(one.type, one.rdata, rdata));
    return { ...rrset, rdatas: rrset.rdatas.filter(isLasting) };
  };
}

/** The change that ends a challenge. Copies that one of the `others` needs pass to that one. */
export function endingOf(
  challenge: Challenge,
  others: readonly Challenge[],
): { readonly records: readonly ResourceRecord[]; readonly writes: readonly Write[] } {
  const byHeir = Map.groupBy(challenge.beside, (record) =>
    others.find((one) => needs(one, record)),
  );
  const gone = recordsOf({ ...challenge, beside: byHeir.get(undefined) ?? [] });
  const heirs = [...byHeir].flatMap(([heir, records]) =>
    heir === undefined ? [] : putChallenge({ ...heir, beside: [...heir.beside, ...records] }),
  );
  return {
    records: gone.map((one) => ({ ...one, class: Class.NONE, ttl: 0 })),
    writes: [deleteChallenge(challenge), ...heirs],
  };
}

function saved({ owner, type, ttl, rdatas }: RRset): readonly SavedRecord[] {
  const name = nameToText(owner);
  return rdatas.map((rdata) => ({
    owner: name,
    type,
    ttl,
    rdata: Buffer.from(rdata).toString("base64"),
  }));
}

function restored({ owner, type, ttl, rdata }: SavedRecord): ResourceRecord {
  const octets = new Uint8Array(Buffer.from(rdata, "base64"));
  return { owner: nameFromText(owner)!, type, class: Class.IN, ttl, rdata: octets };
}

/** Whether a challenge lies below the name that a record stands in for. */
function needs({ name }: Challenge, { owner }: SavedRecord): boolean {
  const stand = nameFromText(owner)!;
  const over = owner.startsWith("*.") ? parentName(stand)! : stand;
  return isSubdomain(nameFromText(name)!, over);
}
