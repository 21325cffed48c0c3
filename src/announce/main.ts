// SPDX-License-Identifier: Apache-2.0
/** The process `azimuth announce`: runs until it is told to stop; SIGHUP reads its configuration again. */
import { createAgentLog } from "../agent/log.ts";
import { reasonOf } from "../base/reason.ts";
import type { NodeConfig } from "../config/node.ts";
import { type Announcer, startAnnouncer } from "./announcer.ts";

/** How long open connections may keep a process that is done. Milliseconds. */
const LINGER_MS = 100;

/** `read`: section `node`, or what is wrong with it. Gives the exit code of the process. */
export async function runAnnouncer(read: () => NodeConfig | string): Promise<number> {
  const log = createAgentLog();
  const stopped = Promise.withResolvers<void>();
  const say = (error: unknown): void => log("error", reasonOf(error));
  let node = readNode(read);
  if (typeof node === "string") {
    process.stderr.write(`azimuth: ${node}\n`);
    return 1;
  }
  for (const signal of ["SIGTERM", "SIGINT"] as const) process.once(signal, stopped.resolve);
  if (node.anycast.through === "exabgp") followExabgp(stopped.resolve);
  let announcer: Announcer | null = await startAnnouncer(node, node.anycast, log);

  const reload = async (): Promise<void> => {
    const next = readNode(read);
    if (typeof next === "string") return log("error", `the old configuration stays: ${next}`);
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

function readNode(read: () => NodeConfig | string): Announced | string {
  const node = read();
  if (typeof node === "string" || node.anycast) return node as Announced | string;
  return "the configuration has no node.anycast.through, so there is nothing to announce";
}

/** What must be withdrawn before another one is announced. */
function routeOf({ anycast }: Announced): string {
  const { through, prefixes, protocols, socket, api, command } = anycast;
  return JSON.stringify([through, prefixes, protocols, socket, api, command]);
}

/** It closes the pipes when it ends. */
function followExabgp(stop: () => void): void {
  process.stdin.on("end", stop);
  // Nobody reads orders any more.
  process.stdout.on("error", stop);
}
