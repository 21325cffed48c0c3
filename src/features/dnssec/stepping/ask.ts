// SPDX-License-Identifier: Apache-2.0
/**
 * Asks authoritative servers for one RRset. Thousands of zones share a few servers, so the number of open
 * questions is limited, and a server that is silent is left alone for a while.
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

/** Empty if the server denies it. */
export interface Found {
  readonly rdatas: readonly Uint8Array[];
  readonly ttlSecs: number;
}

/** A text says why there is no answer. */
export interface Asker {
  rrset(address: ServerAddress, name: Uint8Array, type: number): Promise<Found | string>;
  serial(remote: Remote, key: TsigKey | null, apex: Uint8Array): Promise<number | string>;
}

const OPEN_MAX = 64;
/** Milliseconds. */
const WAIT_MS = 1500;
const SILENT_MS = 10_000;
const LIMITS = { ...CLIENT_LIMITS, connectMs: 2 * WAIT_MS, idleMs: WAIT_MS, wholeMs: WAIT_MS };
const SILENT = "it does not answer";

export function createAsker(now: () => number): Asker {
  const waiting = new Set<() => void>();
  let places = OPEN_MAX;
  /** By server: when it has answered last, and until when it is left alone. */
  const answeredAt = new Map<string, number>();
  const silentUntil = new Map<string, number>();
  const inTurn = async <T>(id: string, ask: () => Promise<T | string>): Promise<T | string> => {
    if (places > 0) places -= 1;
    else await new Promise<void>((begin) => waiting.add(begin));
    try {
      const askedAt = now();
      if (askedAt < (silentUntil.get(id) ?? 0)) return SILENT;
      const result = await ask();
      const isLate = typeof result === "string" && now() - askedAt > 0.9 * WAIT_MS;
      if (!isLate) answeredAt.set(id, now());
      else if ((answeredAt.get(id) ?? -1) < askedAt) silentUntil.set(id, now() + SILENT_MS);
      return isLate ? SILENT : result;
    } finally {
      const [next] = waiting;
      if (next === undefined) places += 1;
      else if (waiting.delete(next)) next();
    }
  };
  return {
    rrset: (address, name, type) => inTurn(printServer(address), () => ask(address, name, type)),
    serial: (remote, key, apex) =>
      inTurn(`remote ${remote.id}`, async () => {
        const answer = await askSoa({ remote, key }, apex, LIMITS);
        return answer.kind === "soa" ? answer.serial : answer.reason;
      }),
  };
}

async function ask(address: ServerAddress, name: Uint8Array, type: number) {
  const id = randomInt(0x1_0000);
  const query = composeQuery({ name, type, id, edns: {} });
  let reply = null as Message | null;
  const accepts = (octets: Uint8Array): boolean => {
    const message = readMessage(octets);
    if (!isMessage(message) || !message.qr || message.id !== id) return false;
    const [question] = message.questions;
    const isAsked = question?.type === type && equalName(question.name, name);
    if (isAsked) reply = message;
    return isAsked;
  };
  await askUdp(address, query, WAIT_MS, { accepts, againMs: WAIT_MS / 3 });
  if (reply?.tc) {
    const remote = { id: "", addresses: [address], key: null, source: null, tls: null };
    const failure = await exchange({ remote, key: null }, query, LIMITS, accepts);
    if (failure !== null) return failure.reason;
  }
  return reply === null ? SILENT : foundIn(reply, name, type);
}

function foundIn(reply: Message, name: Uint8Array, type: number): Found | string {
  const { rcode, aa, answers, authorities } = reply;
  if (rcode !== Rcode.NOERROR && rcode !== Rcode.NXDOMAIN) return `it returns ${rcodeText(rcode)}`;
  if (!aa || reply.tc) return "its answer is not authoritative";
  const isOfChild = authorities.some((one) => one.type === Type.SOA && equalName(one.owner, name));
  // A server that has only the zone itself denies every DS (RFC 4035 §3.1.4.1).
  if (type === Type.DS && isOfChild) return "it serves the zone itself, not its parent";
  const records = answers.filter((one) => one.type === type && equalName(one.owner, name));
  const ttlSecs = Math.max(0, ...records.map(({ ttl }) => (ttl < 2 ** 31 ? ttl : 0)));
  return { rdatas: records.map(({ rdata }) => rdata), ttlSecs };
}
