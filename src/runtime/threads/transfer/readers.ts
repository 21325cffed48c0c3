// SPDX-License-Identifier: Apache-2.0
/**
 * Manages the transfer thread's ports to the readers, the data-plane threads that receive requests
 * and hand the slow ones over. It also keeps them informed of the networks that may transfer zones,
 * which get more connections.
 */
import type { MessagePort } from "node:worker_threads";
import type { ListChanges } from "../../../base/common/sorted-list.ts";
import { Rcode } from "../../../dns/protocol/iana.ts";
import { parsePrefix } from "../../../steering/geo/prefix.ts";
import type { AccessRule } from "../../../steering/resource/types.ts";
import { loadNative } from "../../dataplane/native.ts";
import type { SlowRequest, SlowSecondaries } from "../../dataplane/slow.ts";
import { createDatagramEnd } from "../../dataplane/slow-datagrams.ts";
import type { WantedZone } from "../../dataplane/transfer-wanted.ts";
import type { Log } from "../../telemetry/log.ts";
import { buildBareReply } from "./requests.ts";
import { dropJob, type SlowHandler, serveReader } from "./slow-jobs.ts";
import { waitUntil } from "./work.ts";

export interface Readers {
  /** Sets the port of a reader, and closes its previous one. */
  connect(name: string, port: MessagePort): void;
  /**
   * Applies changes of zones, and sends the readers the networks that may transfer zones if those
   * have changed.
   */
  wanted(changes: ListChanges<WantedZone>): void;
  /** Drops further requests. Resolves when the running ones are answered, or after `ms`. */
  finish(ms: number): Promise<void>;
  haveEnded(): boolean;
  close(): void;
}

export function createReaders(handle: SlowHandler, log: Log): Readers {
  const ports = new Map<string, MessagePort>();
  const updateNetworks = createNetworkTracker();
  let sentNetworks = "";
  let secondaries: SlowSecondaries | null = null;
  let running = 0;
  let isFinishing = false;

  const handleOrDrop: SlowHandler = (job) => (isFinishing ? dropJob(job) : handle(job));
  const countRunning = (delta: number): void => {
    running += delta;
  };

  const onFailure = ({ octets }: SlowRequest, error: unknown): Uint8Array => {
    log.error({ err: error }, "a request failed and gets SERVFAIL");
    return buildBareReply(octets, Rcode.SERVFAIL);
  };
  const { addon } = loadNative();
  const datagramEnd = addon && createDatagramEnd(addon);

  return {
    finish(ms) {
      isFinishing = true;
      return waitUntil(() => running === 0, ms);
    },
    connect(name, port) {
      ports.get(name)?.close();
      ports.set(name, port);
      port.on("close", () => ports.get(name) === port && ports.delete(name));
      serveReader(port, handleOrDrop, onFailure, datagramEnd, countRunning);
      if (secondaries !== null) port.postMessage(secondaries);
    },
    wanted(changes) {
      const texts = updateNetworks(changes);
      if (texts.join() === sentNetworks) return;

      sentNetworks = texts.join();
      const networks = texts.map(parsePrefix).filter((network) => typeof network !== "string");
      secondaries = { kind: "secondaries", networks: networks.filter(({ length }) => length > 0) };
      for (const port of ports.values()) port.postMessage(secondaries);
    },
    haveEnded: () => ports.size === 0,
    close() {
      for (const port of ports.values()) port.close();
    },
  };
}

/**
 * Returns a function that applies changes of zones, and lists the networks in all their
 * `allowTransfer` rules. Rules without an address are skipped, because no client can be recognized
 * by them before its first query.
 */
function createNetworkTracker(): (changes: ListChanges<WantedZone>) => string[] {
  const rulesByApex = new Map<string, readonly AccessRule[]>();
  /** By network: the number of rules that name it. */
  const counts = new Map<string, number>();
  const countRules = (rules: readonly AccessRule[], delta: number): void => {
    for (const { prefix } of rules) {
      if (prefix === null) continue;
      const ruleCount = (counts.get(prefix) ?? 0) + delta;
      if (ruleCount === 0) counts.delete(prefix);
      else counts.set(prefix, ruleCount);
    }
  };

  const replace = (apex: string, rules: readonly AccessRule[]): void => {
    countRules(rules, 1);
    countRules(rulesByApex.get(apex) ?? [], -1);
    if (rules.length === 0) rulesByApex.delete(apex);
    else rulesByApex.set(apex, rules);
  };

  return ({ removed, put }) => {
    for (const { apex, transfer } of put) replace(apex, transfer.allowTransfer);
    for (const apex of removed) replace(apex, []);
    return [...counts.keys()];
  };
}
