// SPDX-License-Identifier: Apache-2.0
/** The process `azimuth announce`: runs until it is stopped; SIGHUP reads its configuration again. */

import { reasonOf } from "../../base/common/reason.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { type AgentLog, writeLogText } from "../../steering/agent/log.ts";
import { type Announcer, startAnnouncer } from "./announcer.ts";

/** How long open connections may keep a process that is done. Milliseconds. */
const LINGER_MS = 100;

export interface NodeSources {
  /** Section `node` of the file, or what is wrong with it. */
  read(): NodeConfig | string;
  /** The settings that a server starts with while that section has errors; null if it has nothing. */
  fallback(): NodeConfig | null;
}

/** Gives the exit code of the process. */
export async function runAnnouncer(sources: NodeSources, log: AgentLog): Promise<number> {
  const stopped = Promise.withResolvers<void>();
  const say = (error: unknown): void => log("error", reasonOf(error));
  let node = firstNode(sources, log);
  if (typeof node === "string") {
    writeLogText(`azimuth: ${node}\n`);
    return 1;
  }
  for (const signal of ["SIGTERM", "SIGINT"] as const) process.once(signal, stopped.resolve);
  if (node.anycast.through === "exabgp") followExabgp(stopped.resolve);
  let announcer: Announcer | null = await startAnnouncer(node, node.anycast, log);

  const reload = async (): Promise<void> => {
    const next = announcedIn(sources.read());
    if (typeof next === "string")
      return log(
        "error",
        `the new configuration is refused, and the old one stays in use: ${next}`,
      );
    const before = announcer;
    announcer = null;
    await before?.close(routeOf(next) !== routeOf(node as Announced));
    node = next;
    announcer = await startAnnouncer(next, next.anycast, log);
    log("info", "the configuration was read again");
  };
  let reloading = Promise.resolve();
  process.on("SIGHUP", () => {
    reloading = reloading.then(reload).catch(say);
  });
  await stopped.promise;
  await reloading;
  await announcer?.close(true);
  // ExaBGP keeps the pipe open until this process has ended, and a stuck server may owe an answer.
  setTimeout(() => process.exit(0), LINGER_MS).unref();
  return 0;
}

type Announced = NodeConfig & { readonly anycast: NonNullable<NodeConfig["anycast"]> };

/** A typo must not leave a route without a process that withdraws it. */
function firstNode({ read, fallback }: NodeSources, log: AgentLog): Announced | string {
  const node = read();
  const other = typeof node === "string" ? fallback() : null;
  if (!other?.anycast) return announcedIn(node);
  log("error", `the configuration has errors; the last good options are used: ${node}`);
  return announcedIn(other);
}

export function announcedIn(node: NodeConfig | string): Announced | string {
  if (typeof node === "string" || node.anycast) return node as Announced | string;
  return "the configuration has no node.anycast.through, so there is nothing to announce";
}

/** What must be withdrawn before another one is announced. */
function routeOf({ anycast }: Announced): string {
  const { through, prefixes, protocols, socket, api, command, nextHopV6 } = anycast;
  return JSON.stringify([through, prefixes, protocols, socket, api, command, nextHopV6]);
}

/** It closes the pipes when it ends. */
function followExabgp(stop: () => void): void {
  process.stdin.on("end", stop);
  // Nobody reads orders any more.
  process.stdout.on("error", stop);
}
