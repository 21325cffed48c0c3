// SPDX-License-Identifier: Apache-2.0
/** Asks one of the two servers, no faster than is allowed. */
import { randomInt } from "node:crypto";
import { setTimeout as pause } from "node:timers/promises";
import { composeQuery } from "../../dns/compose.ts";
import { Rcode } from "../../dns/iana.ts";
import { isMessage, type Message, readMessage } from "../../dns/message.ts";
import { nameFromText } from "../../dns/names.ts";
import { get16 } from "../../dns/sink.ts";
import { askUdp } from "../../net/ask-udp.ts";
import { exchange } from "../../net/exchange.ts";
import { fetchZone } from "../../net/zone-client.ts";
import { remoteAt } from "../../resource/address-remote.ts";
import { printServer, type ServerAddress } from "../../resource/server-address.ts";
import type { TransferRecord } from "../../transfer/receive.ts";
import { type Answer, answerOf } from "./answer.ts";

export interface Side {
  readonly address: ServerAddress;
  readonly counts: { queries: number; answers: number; withSubnet: number };
  /** It has failed too often, and is not asked any more. */
  isGivenUp(): boolean;
  /** Rejects with Silent. */
  ask(name: string, type: number, subnet: string): Promise<Answer>;
  /** False if the server does not give the whole zone. */
  transfer(apex: string, onRecord: (record: TransferRecord) => void): Promise<boolean>;
}

export class Silent extends Error {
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
/** After so many failures in a row the server is not asked any more, or for no more zones. */
const FAILURES_MAX = 20;
/** Before each new try. A question takes thousands of queries, and a run must outlast a restart of the server. */
const PAUSES_MS = [500, 2000, 5000];

export function createSide(address: ServerAddress, perSecond: number): Side {
  const server = { remote: remoteAt(printServer(address))!, key: null };
  const counts = { queries: 0, answers: 0, withSubnet: 0 };
  const failures = { queries: 0, transfers: 0 };
  let dueAt = 0;
  const awaitTurn = async (): Promise<void> => {
    const now = performance.now();
    dueAt = Math.max(now, dueAt + 1000 / perSecond);
    if (dueAt - now >= 1) await pause(dueAt - now);
    counts.queries += 1;
  };
  const sendOnce = async (query: Uint8Array): Promise<Message | null> => {
    await awaitTurn();
    const accepts = (reply: Uint8Array) => reply.length > 2 && get16(reply, 0) === get16(query, 0);
    let reply = await askUdp(address, query, WAIT_MS, { accepts, againMs: WAIT_MS / 2 });
    // A rate limit drops or truncates, and spares TCP.
    if (reply === null || reply[2]! & 0x02) {
      reply = null;
      await awaitTurn();
      await exchange(server, query, DEADLINES, (octets) => {
        reply = octets;
        return true;
      });
    }
    const message = reply && readMessage(reply);
    return message !== null && isMessage(message) && message.qr ? message : null;
  };
  const send = async (query: Uint8Array): Promise<Message | null> => {
    if (side.isGivenUp()) return null;
    let message = await sendOnce(query);
    for (const pauseMs of PAUSES_MS) {
      if (message !== null || counts.answers === 0) break;
      await pause(pauseMs);
      message = await sendOnce(query);
    }
    failures.queries = message === null ? failures.queries + 1 : 0;
    return message;
  };
  const side: Side = {
    address,
    counts,
    isGivenUp: () => failures.queries >= FAILURES_MAX,
    async ask(name, type, ecs) {
      const plain = { name, type, id: randomInt(0x1_0000) };
      let message = await send(composeQuery({ ...plain, ecs, edns: { dnssecOk: true } }));
      if (message?.rcode === Rcode.FORMERR) message = await send(composeQuery(plain));
      if (message === null) throw new Silent(side, ecs);
      const answer = answerOf(message);
      counts.answers += 1;
      if (answer.scope !== null) counts.withSubnet += 1;
      return answer;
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
