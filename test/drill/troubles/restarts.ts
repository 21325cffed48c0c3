// SPDX-License-Identifier: Apache-2.0
/** Restarts and kills under a supervisor that keeps the sockets, while a client counts its lost queries. */
import { spawn } from "node:child_process";
import { closeSync, existsSync, openSync } from "node:fs";
import { join } from "node:path";
import type { QueryCount } from "../../machine/steady-queries.ts";
import { keepsDecisions } from "../decisions.ts";
import { Broken, eventually, PATIENCE_MS, slowdown } from "../patience.ts";
import type { Row } from "../row.ts";
import { composeVerbLine, processesOf, type Server, stop } from "../server.ts";
import { isInstalled, run } from "../system.ts";
import type { World } from "../world.ts";
import { aimed } from "./process.ts";

const KEEPER = join(import.meta.dirname, "../store-keeper.py");
const CLIENT = join(import.meta.dirname, "../../machine/steady-queries.ts");
/** So many fit into one socket even where net.core.rmem_max is small. */
const WAITING_MAX = 200;

/** Gives the process of the keeper, which ends when it has started the server a second time. */
async function startUnderKeeper(world: World, server: Server): Promise<number> {
  await stop(server, "SIGTERM");
  server.status = "starting";
  server.life += 1;

  const path = join(server.folder, `notify-${server.life}`);
  const COMMAND = JSON.stringify(composeVerbLine(world, server, "serve"));
  const env = { ...process.env, ...server.env, COMMAND, NOTIFY_SOCKET: path };
  const log = openSync(server.log, "a");
  const keeper = spawn("python3", [KEEPER], { stdio: ["ignore", log, log], env });
  closeSync(log);

  await eventually("D6", "a server stores its sockets", () => {
    return existsSync(`${path}.stored`) ? null : `${server.name} has stored nothing`;
  });
  return keeper.pid!;
}

async function replaceCounting(world: World, server: Server, isKill: boolean): Promise<void> {
  const keeper = await startUnderKeeper(world, server);
  const [pid] = processesOf(server);
  server.life += 1;

  const waitForKeeper = `while [ -e /proc/${keeper} ]; do sleep 0.1; done`;
  const line = [
    ...[process.execPath, CLIENT, "--server", server.host.v4, "--name", "www.calm.example"],
    ...["--waiting-max", String(WAITING_MAX)],
    ...(isKill ? ["--kill", String(pid), waitForKeeper] : [`kill ${pid}; ${waitForKeeper}`]),
  ];
  const { code, text } = await run(line, { timeoutMs: 4 * PATIENCE_MS * slowdown() });
  if (code !== 0) throw new Broken("D6", "a server starts", `${server.name} is not back: ${text}`);
  server.status = "running";

  const { sent, lost, wrong } = JSON.parse(text) as QueryCount;
  const seen = `${server.name} lost ${lost} of ${sent} queries, and gave ${wrong} wrong answers`;
  world.note(seen);
  if (lost + wrong > 0) throw new Broken("D5", "a restart loses no query", seen);
}

function defineRow(name: string, isKill: boolean): Row {
  return {
    name,
    fits: () => isInstalled("python3"),
    run: aimed(async (world, server) => {
      // Without a saved table, the first answers would be errors.
      const hasTable = existsSync(join(server.state, "table.azimuth"));
      if (!world.programs[server.program]!.canStoreSockets || !hasTable) return false;
      if (["descriptors", "address"].some((one) => world.broken.has(`${server.name} ${one}`))) {
        return false;
      }

      world.broken.add(`${server.name} process`);
      await keepsDecisions(world, server, () => replaceCounting(world, server, isKill));
      return true;
    }),
  };
}

export const restartTroubles: readonly Row[] = [
  defineRow("restart with kept sockets", false),
  defineRow("SIGKILL with kept sockets", true),
];
