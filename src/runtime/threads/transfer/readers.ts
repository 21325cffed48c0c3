// SPDX-License-Identifier: Apache-2.0
/** The channels to the threads that received the requests, by their names. */
import type { MessagePort } from "node:worker_threads";
import type { ListChanges } from "../../../base/common/sorted-list.ts";
import { Rcode } from "../../../dns/protocol/iana.ts";
import { parsePrefix } from "../../../steering/geo/prefix.ts";
import type { AccessRule } from "../../../steering/resource/types.ts";
import type { SlowSecondaries } from "../../dataplane/slow.ts";
import type { WantedZone } from "../../dataplane/transfer-link.ts";
import type { Log } from "../../telemetry/log.ts";
import { replyTo } from "./requests.ts";
import { dropJob, type SlowHandler, serveReader } from "./slow-jobs.ts";
import { waitUntil } from "./work.ts";

export interface Readers {
  /** Instead of the port that it had before. */
  connect(name: string, port: MessagePort): void;
  /** Sends the readers the networks that may transfer zones, if these changes make them others. */
  wanted(changes: ListChanges<WantedZone>): void;
  /** Takes no more requests. Resolves when those under way are answered, or after that time. */
  finish(ms: number): Promise<void>;
  haveEnded(): boolean;
  close(): void;
}

export function createReaders(handle: SlowHandler, log: Log): Readers {
  const ports = new Map<string, MessagePort>();
  const networksAfter = createNetworks();
  let sent = "";
  let secondaries: SlowSecondaries | null = null;
  let running = 0;
  let isFinishing = false;
  const counted: SlowHandler = (job) => {
    if (isFinishing) return dropJob(job);
    running += 1;
    return handle(job).finally(() => {
      running -= 1;
    });
  };
  return {
    finish(ms) {
      isFinishing = true;
      return waitUntil(() => running === 0, ms);
    },
    connect(name, port) {
      ports.get(name)?.close();
      ports.set(name, port);
      port.on("close", () => ports.get(name) === port && ports.delete(name));
      serveReader(port, counted, ({ octets }, error) => {
        log.error({ err: error }, "a request failed and gets SERVFAIL");
        return replyTo(octets, Rcode.SERVFAIL);
      });
      if (secondaries !== null) port.postMessage(secondaries);
    },
    wanted(changes) {
      const texts = networksAfter(changes);
      if (texts.join() === sent) return;
      sent = texts.join();
      const networks = texts.map(parsePrefix).filter((one) => typeof one !== "string");
      secondaries = { kind: "secondaries", networks: networks.filter(({ length }) => length > 0) };
      for (const port of ports.values()) port.postMessage(secondaries);
    },
    haveEnded: () => ports.size === 0,
    close() {
      for (const port of ports.values()) port.close();
    },
  };
}

/** A rule without an address names nobody: before the first query any client may be meant. */
function createNetworks(): (changes: ListChanges<WantedZone>) => string[] {
  const lists = new Map<string, readonly AccessRule[]>();
  /** By network: the number of rules that name it. */
  const counts = new Map<string, number>();
  const count = (rules: readonly AccessRule[], by: number): void => {
    for (const { prefix } of rules) {
      if (prefix === null) continue;
      const left = (counts.get(prefix) ?? 0) + by;
      if (left === 0) counts.delete(prefix);
      else counts.set(prefix, left);
    }
  };
  const replace = (apex: string, rules: readonly AccessRule[]): void => {
    count(rules, 1);
    count(lists.get(apex) ?? [], -1);
    if (rules.length === 0) lists.delete(apex);
    else lists.set(apex, rules);
  };
  return ({ removed, put }) => {
    for (const { apex, transfer } of put) replace(apex, transfer.allowTransfer);
    for (const apex of removed) replace(apex, []);
    return [...counts.keys()];
  };
}
