// SPDX-License-Identifier: Apache-2.0
/**
 * Sends the queries of a comparison to one of the two servers (a side), within the allowed rate,
 * with retries and a fallback to TCP.
 *
 * A run has millions of queries, and those for one question differ only in their client subnet. So
 * a query is joined from two prepared parts: the head has the question, and the tail the subnet. A
 * reply is parsed only if it differs from earlier ones in more than its id and subnet.
 */

import { setTimeout as pause } from "node:timers/promises";
import { createCache } from "../../base/common/cache.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import { composeQuery } from "../../dns/protocol/compose.ts";
import { isMessage, readMessage } from "../../dns/protocol/message.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { exchange } from "../../runtime/net/exchange.ts";
import { fetchZone } from "../../runtime/net/zone-client.ts";
import type { TransferRecord } from "../../serving/transfer/receive.ts";
import { remoteFromAddressId } from "../../steering/resource/address-remote.ts";
import { printServer, type ServerAddress } from "../../steering/resource/server-address.ts";
import { type Answer, reduceReply } from "./answer.ts";
import { createUdpChannel } from "./udp-channel.ts";

export interface Side {
  readonly address: ServerAddress;
  /**
   * `withSubnet` counts the answers that echo the client subnet, and `withScope` those whose scope
   * is above 0.
   */
  readonly counts: Record<"queries" | "answers" | "refused" | "withSubnet" | "withScope", number>;
  /** Whether the server has failed too often, and is not asked any more. */
  isGivenUp(): boolean;
  /** Returns a function that asks this question for a client subnet. It rejects with `NoAnswerError`. */
  prepare(name: string, type: number): (subnet: string) => Promise<Answer>;
  /** Returns false if the server does not transfer the whole zone. */
  transfer(apex: string, onRecord: (record: TransferRecord) => void): Promise<boolean>;
}

export interface Sides {
  readonly old: Side;
  readonly new: Side;
}

/** Thrown when a server does not answer, even after retries. */
export class NoAnswerError extends Error {
  readonly side: Side;
  readonly subnet: string;
  constructor(side: Side, subnet: string) {
    super("no answer");
    this.subnet = subnet;
    this.side = side;
  }
}

const WAIT_MS = 2000;
const DEADLINES = { connectMs: WAIT_MS, idleMs: WAIT_MS, wholeMs: WAIT_MS };
/**
 * After this many failed queries in a row, the server is not asked any more. Transfers are counted
 * separately.
 */
const FAILURES_MAX = 20;
/**
 * The pauses before each retry. A question takes thousands of queries, and a run must outlast a
 * restart of the server.
 */
const PAUSES_MS = [500, 2000, 5000];

/** Parses a reply. Returns null if it is invalid. */
type ReadReply = (reply: Buffer) => Answer | null;

export function createSide(address: ServerAddress, perSecond: number): Side {
  const server = { remote: remoteFromAddressId(printServer(address))!, key: null };
  const askByUdp = createUdpChannel(address, WAIT_MS);
  const counts = { queries: 0, answers: 0, refused: 0, withSubnet: 0, withScope: 0 };
  const failures = { queries: 0, transfers: 0 };

  // The time of the latest turn. Each call reserves the next one, so that queries keep to the rate.
  let dueAt = 0;
  const awaitTurn = async (): Promise<void> => {
    const now = performance.now();
    dueAt = Math.max(now, dueAt + 1000 / perSecond);
    if (dueAt - now >= 1) await pause(dueAt - now);
    counts.queries += 1;
  };

  const sendOnce = async (query: Uint8Array, read: ReadReply): Promise<Answer | null> => {
    await awaitTurn();
    const reply = await askByUdp(query);
    // 0x02 in the third octet is the TC bit.
    const isComplete = reply !== null && (reply[2]! & 0x02) === 0;
    if (isComplete) return read(reply);

    // The reply is missing or has the TC bit. A rate limit does that to UDP, but spares TCP.
    let answer: Answer | null = null;
    await awaitTurn();
    // Ask over TCP. Returning `true` ends the exchange after the first reply.
    await exchange(server, query, DEADLINES, (octets) => {
      answer = read(Buffer.from(octets));
      return true;
    });
    return answer;
  };

  const send = async (query: Uint8Array, read: ReadReply): Promise<Answer | null> => {
    if (side.isGivenUp()) return null;

    let answer = await sendOnce(query, read);
    for (const pauseMs of PAUSES_MS) {
      // A server that has never answered gets no retries.
      if (answer !== null || counts.answers === 0) break;
      await pause(pauseMs);
      answer = await sendOnce(query, read);
    }

    failures.queries = answer === null ? failures.queries + 1 : 0;
    return answer;
  };

  const side: Side = {
    address,
    counts,
    isGivenUp: () => failures.queries >= FAILURES_MAX,
    prepare(name, type) {
      const head = composeQuery({ name, type, edns: { dnssecOk: true } }).slice(0, -LENGTH_SIZE);
      const answerCache = new Map<string, Answer | null>();
      return async (subnet) => {
        const tail = encodeSubnet(subnet);
        let answer = await send(Buffer.concat([head, tail]), (reply) =>
          recallAnswer(reply, tail, answerCache),
        );
        // The server may not know EDNS, so ask again without it, and without a subnet.
        if (answer?.status === "FORMERR")
          answer = await send(composeQuery({ name, type }), parseAnswer);
        if (answer === null) throw new NoAnswerError(side, subnet);

        counts.answers += 1;
        if (answer.status === "REFUSED") counts.refused += 1;
        if (answer.scope !== null) counts.withSubnet += 1;
        if (answer.scope) counts.withScope += 1;
        return answer;
      };
    },
    async transfer(apex, onRecord) {
      if (side.isGivenUp() || failures.transfers >= FAILURES_MAX) return false;
      await awaitTurn();
      const { kind } = await fetchZone(server, nameFromText(apex)!, null, onRecord);
      failures.transfers = kind === "whole" ? 0 : failures.transfers + 1;
      return kind === "whole";
    },
  };
  return side;
}

/** The size of OPT's RDLENGTH field, with which a query without options ends. */
const LENGTH_SIZE = 2;
/**
 * The offset of the scope: after RDLENGTH, the option's code and length, the family and the source
 * length (RFC 7871 §6).
 */
const SCOPE_AT = LENGTH_SIZE + 7;
/** The size of the head of a query for the root (type 1 is A). `encodeSubnet` cuts it off. */
const ROOT_HEAD_SIZE = composeQuery({ name: ".", type: 1, edns: {} }).length - LENGTH_SIZE;

/** The most cached query endings. They take a few megabytes. */
const TAILS_MAX = 50_000;
const tails = createCache<Uint8Array>(TAILS_MAX);

/** Returns the end of a query: the RDLENGTH of OPT, and the client subnet option. */
function encodeSubnet(subnet: string): Uint8Array {
  return getOrCompute<string, Uint8Array>(tails, subnet, (ecs) =>
    composeQuery({ name: ".", type: 1, ecs }).slice(ROOT_HEAD_SIZE),
  );
}

/**
 * Parses a reply, or takes its answer from `answerCache`. That has the earlier answers to the
 * question, keyed by their octets between the id and the echoed subnet.
 */
function recallAnswer(
  reply: Buffer,
  tail: Uint8Array,
  answerCache: Map<string, Answer | null>,
): Answer | null {
  // The reply echoes the subnet if it ends with the query's tail. RDLENGTH and the scope may
  // differ.
  const tailAt = reply.length - tail.length;
  let echoesSubnet = tailAt > 0;
  for (let i = LENGTH_SIZE; echoesSubnet && i < tail.length; i += 1)
    echoesSubnet = i === SCOPE_AT || reply[tailAt + i] === tail[i];

  // The key begins after the two octets of the id. Without an echo, it is all the rest of the
  // reply.
  const key = reply.toString("latin1", 2, echoesSubnet ? tailAt + LENGTH_SIZE : reply.length);
  const answer = getOrCompute(answerCache, key, () => parseAnswer(reply));
  if (!echoesSubnet || answer === null || answer.scope === null) return answer;

  // The cached answer may have another scope, so take that of this reply.
  const scope = reply[tailAt + SCOPE_AT]!;
  return scope === answer.scope ? answer : { ...answer, scope };
}

function parseAnswer(reply: Buffer): Answer | null {
  const message = readMessage(reply);
  return isMessage(message) && message.qr ? reduceReply(message) : null;
}
