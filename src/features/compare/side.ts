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
  /** Rejects with Silent. */
  ask(name: string, type: number, subnet: string): Promise<Answer>;
  /** False if the server does not give the whole zone. */
  transfer(apex: string, onRecord: (record: TransferRecord) => void): Promise<boolean>;
}

export class Silent extends Error {
  readonly side: Side;
  constructor(side: Side) {
    super("no answer");
    this.side = side;
  }
}

const WAIT_MS = 2000;
const DEADLINES = { connectMs: WAIT_MS, idleMs: WAIT_MS, wholeMs: WAIT_MS };
/** After so many failures in a row the server is not asked any more, or for no more zones. */
const FAILURES_MAX = 20;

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
  const send = async (query: Uint8Array): Promise<Message | null> => {
    if (failures.queries >= FAILURES_MAX) return null;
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
    const isGood = message !== null && isMessage(message) && message.qr;
    failures.queries = isGood ? 0 : failures.queries + 1;
    return isGood ? message : null;
  };
  const side: Side = {
    address,
    counts,
    async ask(name, type, ecs) {
      const plain = { name, type, id: randomInt(0x1_0000) };
      let message = await send(composeQuery({ ...plain, ecs, edns: { dnssecOk: true } }));
      if (message?.rcode === Rcode.FORMERR) message = await send(composeQuery(plain));
      if (message === null) throw new Silent(side);
      const answer = answerOf(message);
      counts.answers += 1;
      if (answer.scope !== null) counts.withSubnet += 1;
      return answer;
    },
    async transfer(apex, onRecord) {
      if (failures.transfers >= FAILURES_MAX) return false;
      await awaitTurn();
      const { kind } = await fetchZone(server, nameFromText(apex)!, null, onRecord);
      failures.transfers = kind === "whole" ? 0 : failures.transfers + 1;
      return kind === "whole";
    },
  };
  return side;
}
