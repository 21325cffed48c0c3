// SPDX-License-Identifier: Apache-2.0
/** The process `azimuth announce`: runs until it is stopped; SIGHUP reads its configuration again. */

import { reasonOf } from "../../base/common/reason.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { type AgentLog, writeLogText } from "../../steering/agent/log.ts";
import { type Announcer, startAnnouncer } from "./announcer.ts";

/** How long open connections may delay the exit of the process. Milliseconds. */
const LINGER_MS = 100;

export interface NodeSources {
  /** Returns section `node` of the configuration file, or an error message. */
  read(): NodeConfig | string;
  /**
   * Returns the settings that a server starts with while that section has errors; null if there are
   * none.
   */
  fallback(): NodeConfig | null;
}

/** Returns the exit code of the process. */
export async function runAnnouncer(sources: NodeSources, log: AgentLog): Promise<number> {
  const stopped = Promise.withResolvers<void>();
  const logError = (error: unknown): void => log("error", reasonOf(error));
  let node = readInitialConfig(sources, log);
  if (typeof node === "string") {
    writeLogText(`azimuth: ${node}\n`);
    return 1;
  }

  for (const signal of ["SIGTERM", "SIGINT"] as const) process.once(signal, stopped.resolve);
  if (node.anycast.through === "exabgp") stopWithExabgp(stopped.resolve);
  let announcer: Announcer | null = await startAnnouncer(node, node.anycast, log);

  const reload = async (): Promise<void> => {
    const next = requireAnycastSection(sources.read());
    if (typeof next === "string")
      return log(
        "error",
        `the new configuration is refused, and the old one stays in use: ${next}`,
      );

    const previous = announcer;
    announcer = null;
    await previous?.close(computeRouteKey(next) !== computeRouteKey(node as Announced));
    node = next;
    announcer = await startAnnouncer(next, next.anycast, log);
    log("info", "the configuration was read again");
  };
  let reloading = Promise.resolve();
  process.on("SIGHUP", () => {
    reloading = reloading.then(reload).catch(logError);
  });

  await stopped.promise;
  await reloading;
  await announcer?.close(true);

  // ExaBGP keeps the pipe open until this process has ended, and a request to a stuck server may
  // still be pending.
  setTimeout(() => process.exit(0), LINGER_MS).unref();
  return 0;
}

type Announced = NodeConfig & { readonly anycast: NonNullable<NodeConfig["anycast"]> };

/**
 * Reads the configuration at the start. It falls back on errors, since a typo must not leave a
 * route without a process that withdraws it.
 */
function readInitialConfig({ read, fallback }: NodeSources, log: AgentLog): Announced | string {
  const node = read();
  const fallbackNode = typeof node === "string" ? fallback() : null;
  if (!fallbackNode?.anycast) return requireAnycastSection(node);
  log("error", `the configuration has errors; the last good options are used: ${node}`);
  return requireAnycastSection(fallbackNode);
}

/** Returns the configuration if it has a section `anycast`, and otherwise an error message. */
export function requireAnycastSection(node: NodeConfig | string): Announced | string {
  if (typeof node === "string" || node.anycast) return node as Announced | string;
  return "the configuration has no node.anycast.through, so there is nothing to announce";
}

/**
 * Identifies the route. If a reload changes this key, the old route is withdrawn before the new one
 * is announced.
 */
function computeRouteKey({ anycast }: Announced): string {
  const { through, prefixes, protocols, socket, api, command, nextHopV6 } = anycast;
  return JSON.stringify([through, prefixes, protocols, socket, api, command, nextHopV6]);
}

/** Calls `stop` when ExaBGP ends, which shows in its closing the pipes. */
function stopWithExabgp(stop: () => void): void {
  process.stdin.on("end", stop);
  // ExaBGP no longer reads commands.
  process.stdout.on("error", stop);
}
