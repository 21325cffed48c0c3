// SPDX-License-Identifier: Apache-2.0
/**
 * Stores ACME DNS-01 challenges (RFC 8555 §8.4) as rows of the store, and derives the records that
 * each adds to its zone. Besides its TXT record, a challenge may have copies of wildcard records
 * (`beside`), because its new name would otherwise hide the wildcard. A copy is removed together
 * with the last challenge at or below the name that it covers.
 */
import * as z from "zod";
import { Class, Type } from "../../dns/protocol/iana.ts";
import type { ResourceRecord } from "../../dns/protocol/message.ts";
import { isSubdomain, nameFromText, nameToText, parentName } from "../../dns/protocol/names.ts";
import { equalRdata } from "../../dns/protocol/rdata.ts";
import { type RRset, rrsetKey } from "../../dns/zone/records.ts";
import type { StoreReader } from "./reader.ts";
import type { Write } from "./transaction.ts";

export const CHALLENGE_SCOPE = "acme";
/**
 * The TTL is short, because resolvers that have fetched one challenge must soon see the next at the
 * same name.
 */
const TTL_SECS = 5;

/**
 * The most challenges at a time. This is far more than are under way when every name of a large
 * server is renewed at once.
 */
const CHALLENGES_MAX = 1000;
/**
 * A zone may always have this many, even above CHALLENGES_MAX: enough for the names of a large
 * certificate.
 */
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
  forMs: z.number().optional().describe("Its duration. Without it, only `until` limits it."),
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

export const challengeKeyPrefix = (zone: string): string => `${zone} `;

export const challengeRowKey = ({ zone, name, value }: Challenge): string =>
  `${challengeKeyPrefix(zone)}${name} ${value}`;

/** Returns why the zone can have no further challenge, or null if it can. */
export function checkChallengeLimit(
  challenges: readonly Pick<Challenge, "zone">[],
  zone: string,
): string | null {
  if (challenges.length < CHALLENGES_MAX) return null;
  const zoneCount = challenges.filter((challenge) => challenge.zone === zone).length;
  return zoneCount < ZONE_RESERVE
    ? null
    : `there are ${challenges.length} challenges already, ${zoneCount} of them in this zone: remove some, or wait until they expire`;
}

export function putChallenge(challenge: Challenge): Write {
  const value = new TextEncoder().encode(JSON.stringify(challenge));
  return { kind: "put", scope: CHALLENGE_SCOPE, key: challengeRowKey(challenge), value };
}

export function deleteChallenge(challenge: Challenge): Write {
  return { kind: "put", scope: CHALLENGE_SCOPE, key: challengeRowKey(challenge), value: null };
}

/** Returns null for a row that is not a valid challenge. */
export function decodeChallenge(value: Uint8Array): Challenge | null {
  try {
    return challengeShape.parse(JSON.parse(new TextDecoder().decode(value)));
  } catch {
    return null;
  }
}

export function createChallenge(place: ChallengePlace, value: string, until: string): Challenge {
  const { zone, owner, beside } = place;
  return { name: nameToText(owner), zone, value, until, beside: beside.flatMap(toSavedRecords) };
}

export function listChallengeRecords({ name, value, beside }: Challenge): ResourceRecord[] {
  const rdata = Uint8Array.from([value.length, ...Buffer.from(value, "latin1")]);
  const txtRecord = {
    owner: nameFromText(name)!,
    type: Type.TXT,
    class: Class.IN,
    ttl: TTL_SECS,
    rdata,
  };
  return [txtRecord, ...beside.map(fromSavedRecord)];
}

/** Returns a function that removes the records of running challenges from an RRset. */
export function createChallengeFilter(reader: StoreReader): (zone: string, rrset: RRset) => RRset {
  const challenges = reader
    .list(CHALLENGE_SCOPE)
    .flatMap(({ value }) => decodeChallenge(value) ?? []);
  const records = challenges.flatMap((challenge) =>
    listChallengeRecords(challenge).map((record) => ({ ...record, zone: challenge.zone })),
  );
  const byKey = Map.groupBy(records, (record) => `${record.zone} ${rrsetKey(record)}`);

  return (zone, rrset) => {
    const challengeRecords = byKey.size === 0 ? undefined : byKey.get(`${zone} ${rrsetKey(rrset)}`);
    if (challengeRecords === undefined) return rrset;

    const isLasting = (rdata: Uint8Array) =>
      !challengeRecords.some((record) => equalRdata(record.type, record.rdata, rdata));
    return { ...rrset, rdatas: rrset.rdatas.filter(isLasting) };
  };
}

/**
 * Returns the deletions and the writes that end a challenge. A wildcard copy that one of the
 * `others` still needs is handed over to that challenge.
 */
export function planChallengeRemoval(
  challenge: Challenge,
  others: readonly Challenge[],
): { readonly records: readonly ResourceRecord[]; readonly writes: readonly Write[] } {
  // The heir of a copy is the first other challenge that needs it. Copies without one are grouped
  // under undefined.
  const byHeir = Map.groupBy(challenge.beside, (record) =>
    others.find((other) => needsRecord(other, record)),
  );
  const removed = listChallengeRecords({ ...challenge, beside: byHeir.get(undefined) ?? [] });
  const heirs = [...byHeir].flatMap(([heir, records]) =>
    heir === undefined ? [] : putChallenge({ ...heir, beside: [...heir.beside, ...records] }),
  );
  // Class NONE with TTL 0 deletes one record, as in an UPDATE (RFC 2136 §2.5.4).
  return {
    records: removed.map((record) => ({ ...record, class: Class.NONE, ttl: 0 })),
    writes: [deleteChallenge(challenge), ...heirs],
  };
}

function toSavedRecords({ owner, type, ttl, rdatas }: RRset): readonly SavedRecord[] {
  const name = nameToText(owner);
  return rdatas.map((rdata) => ({
    owner: name,
    type,
    ttl,
    rdata: Buffer.from(rdata).toString("base64"),
  }));
}

function fromSavedRecord({ owner, type, ttl, rdata }: SavedRecord): ResourceRecord {
  const octets = new Uint8Array(Buffer.from(rdata, "base64"));
  return { owner: nameFromText(owner)!, type, class: Class.IN, ttl, rdata: octets };
}

/** Whether a challenge is at or below the name that a copied record covers. */
function needsRecord({ name }: Challenge, { owner }: SavedRecord): boolean {
  const ownerName = nameFromText(owner)!;
  const coveredName = owner.startsWith("*.") ? parentName(ownerName)! : ownerName;
  return isSubdomain(nameFromText(name)!, coveredName);
}
