// SPDX-License-Identifier: Apache-2.0
/**
 * Queries other authoritative servers for a rollover: the parent for its DS, providers for their
 * DNSKEY, secondaries for their serial. Thousands of zones share a few servers, so the number of
 * open queries is limited, and a server that does not answer is not queried again for a while.
 */
import { randomInt } from "node:crypto";
import { composeQuery } from "../../../dns/protocol/compose.ts";
import { Rcode, rcodeText, Type } from "../../../dns/protocol/iana.ts";
import { isMessage, type Message, readMessage } from "../../../dns/protocol/message.ts";
import { equalName } from "../../../dns/protocol/names.ts";
import type { TsigKey } from "../../../dns/protocol/tsig.ts";
import { askUdp } from "../../../runtime/net/ask-udp.ts";
import { exchange } from "../../../runtime/net/exchange.ts";
import { askSoa, CLIENT_LIMITS } from "../../../runtime/net/zone-client.ts";
import { printServer, type ServerAddress } from "../../../steering/resource/server-address.ts";
import type { Remote } from "../../../steering/resource/types.ts";

/** The RRset in an answer. It has no records if the server denies its existence. */
export interface Found {
  readonly rdatas: readonly Uint8Array[];
  readonly ttlSecs: number;
}

/** A string result is the reason why there is no answer. */
export interface Asker {
  rrset(address: ServerAddress, name: Uint8Array, type: number): Promise<Found | string>;
  serial(remote: Remote, key: TsigKey | null, apex: Uint8Array): Promise<number | string>;
}

const OPEN_MAX = 64;
/** How long to wait for an answer. Milliseconds. */
const WAIT_MS = 1500;
/** How long a server that did not answer is skipped. Milliseconds. */
const SILENT_MS = 10_000;
const LIMITS = { ...CLIENT_LIMITS, connectMs: 2 * WAIT_MS, idleMs: WAIT_MS, wholeMs: WAIT_MS };
const NO_ANSWER = "it does not answer";

export function createAsker(now: () => number): Asker {
  // The queries that wait for one of the `OPEN_MAX` slots. Calling an entry starts it.
  const waiting = new Set<() => void>();
  let freeSlots = OPEN_MAX;
  /** By server: when it last answered, and until when it is skipped. */
  const answeredAt = new Map<string, number>();
  const silentUntil = new Map<string, number>();

  const runInSlot = async <T>(
    serverId: string,
    query: () => Promise<T | string>,
  ): Promise<T | string> => {
    if (freeSlots > 0) freeSlots -= 1;
    else await new Promise<void>((begin) => waiting.add(begin));

    try {
      const askedAt = now();
      if (askedAt < (silentUntil.get(serverId) ?? 0)) return NO_ANSWER;

      const result = await query();
      const hasTimedOut = typeof result === "string" && now() - askedAt > 0.9 * WAIT_MS;
      // A timeout marks the server as silent only if it has answered no other query meanwhile.
      if (!hasTimedOut) answeredAt.set(serverId, now());
      else if ((answeredAt.get(serverId) ?? -1) < askedAt)
        silentUntil.set(serverId, now() + SILENT_MS);
      return hasTimedOut ? NO_ANSWER : result;
    } finally {
      const [next] = waiting;
      if (next === undefined) freeSlots += 1;
      else if (waiting.delete(next)) next();
    }
  };

  return {
    rrset: (address, name, type) =>
      runInSlot(printServer(address), () => queryRRset(address, name, type)),
    serial: (remote, key, apex) =>
      runInSlot(`remote ${remote.id}`, async () => {
        const answer = await askSoa({ remote, key }, apex, LIMITS);
        return answer.kind === "soa" ? answer.serial : answer.reason;
      }),
  };
}

async function queryRRset(address: ServerAddress, name: Uint8Array, type: number) {
  const id = randomInt(0x1_0000);
  const query = composeQuery({ name, type, id, edns: {} });
  let reply = null as Message | null;
  // Tests whether a packet answers the query. If so, it also keeps it in `reply`.
  const acceptReply = (octets: Uint8Array): boolean => {
    const message = readMessage(octets);
    if (!isMessage(message) || !message.qr || message.id !== id) return false;
    const [question] = message.questions;
    const isAsked = question?.type === type && equalName(question.name, name);
    if (isAsked) reply = message;
    return isAsked;
  };

  await askUdp(address, query, WAIT_MS, { accepts: acceptReply, againMs: WAIT_MS / 3 });
  if (reply?.tc) {
    const remote = { id: "", addresses: [address], key: null, source: null, tls: null };
    const failure = await exchange({ remote, key: null }, query, LIMITS, acceptReply);
    if (failure !== null) return failure.reason;
  }
  return reply === null ? NO_ANSWER : extractRRset(reply, name, type);
}

function extractRRset(reply: Message, name: Uint8Array, type: number): Found | string {
  const { rcode, aa, answers, authorities } = reply;
  if (rcode !== Rcode.NOERROR && rcode !== Rcode.NXDOMAIN) return `it returns ${rcodeText(rcode)}`;
  if (!aa || reply.tc) return "its answer is not authoritative";

  const hasChildSoa = authorities.some(
    (record) => record.type === Type.SOA && equalName(record.owner, name),
  );
  // A server that has only the zone itself denies every DS (RFC 4035 §3.1.4.1).
  if (type === Type.DS && hasChildSoa) return "it serves the zone itself, not its parent";

  const records = answers.filter((record) => record.type === type && equalName(record.owner, name));
  // A TTL with the highest bit set counts as 0 (RFC 2181 §8).
  const ttlSecs = Math.max(0, ...records.map(({ ttl }) => (ttl < 2 ** 31 ? ttl : 0)));
  return { rdatas: records.map(({ rdata }) => rdata), ttlSecs };
}
