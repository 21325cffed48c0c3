// SPDX-License-Identifier: Apache-2.0
/** The channels to the threads that received the requests, by their names. */
import type { MessagePort } from "node:worker_threads";
import type { SlowSecondaries } from "../../dataplane/slow.ts";
import type { WantedZone } from "../../dataplane/transfer-link.ts";
import { Rcode } from "../../dns/iana.ts";
import { parsePrefix } from "../../geo/prefix.ts";
import type { Log } from "../../telemetry/log.ts";
import { replyTo } from "./requests.ts";
import { type SlowHandler, serveReader } from "./slow-jobs.ts";

export interface Readers {
  /** Instead of the port that it had before. */
  connect(name: string, port: MessagePort): void;
  /** Sends the readers the networks that may transfer these zones. */
  wanted(zones: readonly WantedZone[]): void;
  haveEnded(): boolean;
  close(): void;
}

export function createReaders(handle: SlowHandler, log: Log): Readers {
  const ports = new Map<string, MessagePort>();
  let sent = "";
  let secondaries: SlowSecondaries | null = null;
  return {
    connect(name, port) {
      ports.get(name)?.close();
      ports.set(name, port);
      port.on("close", () => ports.get(name) === port && ports.delete(name));
      serveReader(port, handle, ({ octets }, error) => {
        log.error({ err: error }, "a request failed and gets SERVFAIL");
        return replyTo(octets, Rcode.SERVFAIL);
      });
      if (secondaries !== null) port.postMessage(secondaries);
    },
    wanted(zones) {
      const texts = networksOf(zones);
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
function networksOf(zones: readonly WantedZone[]): string[] {
  // Most zones share one list.
  const lists = new Set(zones.map(({ transfer }) => transfer.allowTransfer));
  return [...new Set([...lists].flat().flatMap(({ prefix }) => prefix ?? []))];
}
