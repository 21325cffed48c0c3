// SPDX-License-Identifier: Apache-2.0
/**
 * ACME challenges: temporary changes of zones that are undone automatically.
 *
 * A challenge is a record that is added like any other change over the API, so all secondaries
 * serve it too. Stored in addition are its end, and the other records that must be removed with it.
 *
 * Invariants
 *   A1  The end is on disk before the record is added. So even after a crash, a record exceeds its
 *       time at most by the downtime of the server.
 *   A2  A record is removed when its own time is over or a client removes it, independently of
 *       others at the same name. Copies of wildcard records are removed with the last challenge
 *       that needs them.
 */

import { reasonOf } from "../../base/reason.ts";
import { CHALLENGE_LABEL, challengeName } from "../../control/challenge-name.ts";
import type { ChallengeReply, ChallengeRequest, ChallengeStatus } from "../../control/documents.ts";
import type { Memory } from "../../dataplane/memory.ts";
import { Class, Type } from "../../dns/iana.ts";
import type { ResourceRecord } from "../../dns/message.ts";
import { isSubdomain, nameFromText, nameToText, parentName } from "../../dns/names.ts";
import { createTurns } from "../../http/turns.ts";
import { defineService } from "../../reload/service.ts";
import type { ControlTransfer } from "../../reload/transfer.ts";
import { logProblem } from "../../state/state-file.ts";
import { currentRoot } from "../../table/publish.ts";
import type { Log } from "../../telemetry/log.ts";
import type { RRset } from "../../zone/records.ts";
import {
  CHALLENGES_FILE_NAME,
  readChallenges,
  type SavedChallenge,
  type SavedRecord,
  writeChallenges,
} from "./file.ts";
import { type ChallengePlace, type NoPlace, placeChallenge } from "./place.ts";

/** At a time: far more than are under way when every name of a large server is renewed at once. */
const CHALLENGES_MAX = 1000;
/** Seconds. Resolvers that have asked for one challenge must soon see the next at the same name. */
const TTL_SECS = 5;
/** From one try to remove what is over to the next. Milliseconds. */
const RETRY_MS = 10_000;

export interface ChallengeService {
  list(): readonly ChallengeStatus[];
  /** Resolves when the record is served, or refused. One that is there gets the new end. */
  add(request: ChallengeRequest): Promise<ChallengeReply>;
  /** Resolves when the record is gone; also if it was before. Takes the name of the certificate, too. */
  remove(request: Omit<ChallengeRequest, "forMs">): Promise<ChallengeReply>;
  /** Ends what is over. */
  tick(): void;
}

export interface ChallengeServiceOptions {
  readonly memory: Pick<Memory, "table" | "control">;
  readonly transfer: Pick<ControlTransfer, "change">;
  readonly stateFolder: string;
  readonly log: Log;
  /** UNIX time in milliseconds. */
  readonly unixNow?: () => number;
}

/** What the functions below share. */
interface Challenges extends Pick<ChallengeServiceOptions, "transfer" | "log"> {
  readonly challenges: Map<string, SavedChallenge>;
  readonly unixNow: () => number;
  readonly save: () => void;
  readonly placeOf: (fqdn: string) => ReturnType<typeof placeChallenge>;
}

export const service = defineService("acme", createChallengeService);

export function createChallengeService(options: ChallengeServiceOptions): ChallengeService {
  const { memory, transfer, stateFolder, log, unixNow = Date.now } = options;
  const read = readChallenges(stateFolder);
  logProblem(log, CHALLENGES_FILE_NAME, read);
  const challenges = new Map(read.challenges.map((one) => [keyOf(one), one]));
  // Changes of one zone: each sees in the table what those before it have done.
  const inTurn = createTurns();
  let triedAt = Number.NEGATIVE_INFINITY;
  const placeOf: Challenges["placeOf"] = (fqdn) =>
    placeChallenge(memory.table, currentRoot(memory.control), nameFromText(fqdn)!);
  const save = (): void => writeChallenges(stateFolder, [...challenges.values()]);
  const shared = { transfer, log, challenges, unixNow, save, placeOf };
  return {
    list: () => [...challenges.values()].map(statusOf),
    async add(request) {
      const place = placeOf(request.fqdn);
      return "refusal" in place ? place : inTurn(place.zone, () => addChallenge(shared, request));
    },
    async remove({ fqdn, value, by }) {
      const now = new Date(unixNow()).toISOString();
      const places = [fqdn, otherForm(fqdn)].map(placeOf);
      const asked = places.map((one) => ("refusal" in one ? one : challengeOf(one, value, now)));
      const isSaved = (one: SavedChallenge | NoPlace): boolean =>
        "value" in one && challenges.has(keyOf(one));
      const one = asked.find(isSaved) ?? asked[0]!;
      if ("refusal" in one) return one;
      const ended = await inTurn(one.zone, () => endChallenge(shared, keyOf(one), by));
      return ended ?? { challenge: { ...statusOf(one), missing: true } };
    },
    tick() {
      if (challenges.size === 0 || performance.now() < triedAt + RETRY_MS) return;
      const isOver = ({ until }: SavedChallenge): boolean => Date.parse(until) <= unixNow();
      const over = [...challenges].filter(([, one]) => isOver(one));
      if (over.length === 0) return;
      triedAt = performance.now();
      for (const [key, { zone }] of over) {
        const ended = inTurn(zone, async () => {
          // It may have got a new end while others had their turn.
          const now = challenges.get(key);
          if (now !== undefined && isOver(now)) await endChallenge(shared, key, "its end");
        });
        ended.catch((error: unknown) => {
          log.error({ reason: reasonOf(error) }, "a challenge cannot be ended");
        });
      }
    },
  };
}

/**
 * People name a challenge by the name of its certificate, by that of its record, or by where a CNAME
 * has led. A value belongs to one challenge alone, so that none of another name is met by mistake.
 */
function otherForm(fqdn: string): string {
  const bare = fqdn.replace(CHALLENGE_LABEL, "");
  return bare === fqdn ? challengeName(fqdn) : bare;
}

async function addChallenge(
  { challenges, placeOf, save, transfer, unixNow }: Challenges,
  { fqdn, value, forMs, by }: ChallengeRequest,
): Promise<ChallengeReply> {
  // Others had their turn since it was looked up.
  const place = placeOf(fqdn);
  if ("refusal" in place) return place;
  const made = challengeOf(place, value, new Date(unixNow() + forMs).toISOString());
  const key = keyOf(made);
  const before = challenges.get(key);
  if (before === undefined && challenges.size >= CHALLENGES_MAX) {
    return { refusal: `there are ${CHALLENGES_MAX} challenges already`, outcome: "unavailable" };
  }
  const challenge = { ...made, beside: [...(before?.beside ?? []), ...made.beside] };
  challenges.set(key, challenge);
  save();
  const records = [recordOf(challenge), ...challenge.beside.map(restored)];
  const change = { serial: null, sets: [], records, by };
  const { outcome, reason } = await transfer.change(challenge.zone, change);
  if (outcome === "done") return { challenge: statusOf(challenge) };
  // One that may be made yet is kept, so that it ends.
  if (outcome === "refused") {
    if (before === undefined) challenges.delete(key);
    else challenges.set(key, before);
    save();
  }
  return { refusal: reason, outcome };
}

/** Null if there is none. */
async function endChallenge(
  { challenges, log, save, transfer }: Challenges,
  key: string,
  by: string,
): Promise<ChallengeReply | null> {
  const challenge = challenges.get(key);
  if (challenge === undefined) return null;
  const others = [...challenges.values()].filter((one) => one !== challenge);
  const gone: SavedRecord[] = [];
  const inherited: (() => void)[] = [];
  for (const record of challenge.beside) {
    const heir = others.find((one) => needs(one, record));
    if (heir === undefined) gone.push(record);
    else inherited.push(() => heir.beside.push(record));
  }
  const records = [recordOf(challenge), ...gone.map(restored)].map((one) => {
    return { ...one, class: Class.NONE, ttl: 0 };
  });
  const change = { serial: null, sets: [], records, by };
  const { outcome, reason } = await transfer.change(challenge.zone, change);
  if (outcome === "unavailable" || outcome === "conflict") return { refusal: reason, outcome };
  if (outcome === "refused") {
    log.warn({ ...statusOf(challenge), reason }, "the record of a challenge cannot be removed");
  }
  challenges.delete(key);
  for (const inherit of inherited) inherit();
  save();
  return { challenge: statusOf(challenge) };
}

const keyOf = ({ name, value }: Pick<SavedChallenge, "name" | "value">): string =>
  `${name} ${value}`;

function challengeOf(place: ChallengePlace, value: string, until: string): SavedChallenge {
  const { zone, owner, beside } = place;
  return { name: nameToText(owner), zone, value, until, beside: beside.flatMap(saved) };
}

function statusOf({ name, zone, value, until }: SavedChallenge): ChallengeStatus {
  return { name, zone, value, until };
}

function recordOf({ name, value }: SavedChallenge): ResourceRecord {
  const rdata = Buffer.from([value.length, ...Buffer.from(value, "latin1")]);
  const owner = nameFromText(name)!;
  return { owner, type: Type.TXT, class: Class.IN, ttl: TTL_SECS, rdata: new Uint8Array(rdata) };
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

/** A2: whether a challenge lies below the name that a record stands in for. */
function needs({ name }: SavedChallenge, { owner }: SavedRecord): boolean {
  const stand = nameFromText(owner)!;
  const over = owner.startsWith("*.") ? parentName(stand)! : stand;
  return isSubdomain(nameFromText(name)!, over);
}
