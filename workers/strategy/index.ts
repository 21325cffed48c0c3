// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the operator's own strategies (src/steering/plugins/strategy.ts). The thread has no access to the
 * memory and the sockets of the server, and is ended if it does not answer in time.
 */
import { basename, extname } from "node:path";
import { pathToFileURL } from "node:url";
import { parentPort, workerData } from "node:worker_threads";
import { reasonOf } from "../../src/base/common/reason.ts";
import { guardThread } from "../../src/runtime/telemetry/guard.ts";
import type { StrategyData, StrategyReport } from "../../src/runtime/threads/strategy-thread.ts";
import {
  extractStrategy,
  type Strategy,
  type StrategyInput,
  scoreInput,
} from "../../src/steering/plugins/strategy.ts";

guardThread("strategy");

const port = parentPort!;
const strategies = new Map<string, Strategy>();
const post = (report: StrategyReport): void => port.postMessage(report);

async function loadStrategies({ files }: StrategyData): Promise<void> {
  for (const file of files) {
    const name = basename(file);
    const module = await import(pathToFileURL(file).href).catch((error: unknown) => {
      throw new Error(`${name}: ${reasonOf(error)}`);
    });

    const strategy = extractStrategy(module, basename(file, extname(file)));
    if ("error" in strategy) throw new Error(`${name}: ${strategy.error}`);
    if (strategies.has(strategy.name!))
      throw new Error(`${name}: another strategy is already named ${strategy.name}`);
    strategies.set(strategy.name!, strategy);
  }
}

try {
  await loadStrategies(workerData as StrategyData);
  port.on("message", (inputs: readonly StrategyInput[]) =>
    post({ kind: "scored", answers: inputs.map((input) => scoreInput(strategies, input)) }),
  );
  post({ kind: "loaded", names: [...strategies.keys()].sort() });
} catch (error) {
  post({ kind: "failed", error: reasonOf(error) });
}
