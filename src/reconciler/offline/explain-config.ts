// SPDX-License-Identifier: Apache-2.0
/**
 * The command `explain` without a server. It answers a query from the configuration, as a server
 * would that has not probed anything yet, or from an earlier saved table.
 */

import { resolve } from "node:path";
import { createMemory, type Memory } from "../../runtime/dataplane/memory.ts";
import { findTableAtTime, listEarlierTables } from "../../runtime/dataplane/saved/history.ts";
import { readTableFile } from "../../runtime/dataplane/saved/read-table.ts";
import { publishTable } from "../../runtime/dataplane/saved/saved.ts";
import { settingsOff, writeSettings } from "../../runtime/dataplane/settings.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { loadConfig } from "../../state/config/load.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { salvageNode } from "../../state/config/salvage.ts";
import type { ExplainDocument, ExplainQuery } from "../../state/documents/documents.ts";
import { pickLookupWarnings } from "../desired/stored-lookups.ts";
import { explainChain } from "../service-host/explain-chain.ts";
import { createExplainer } from "../service-host/explainer.ts";
import { compileAll } from "./compiled.ts";
import { createScorer } from "./offline-strategies.ts";
import { createToBeSignedPredicate } from "./to-be-signed.ts";

/** The core only stores the scores of strategies when it gets them. A tick this much later puts them into the plans. */
const SCORED_AFTER_MS = 10_000;

/**
 * `azimuth explain --offline`. With `atMs`, it explains the answer at that time, and assumes that
 * all endpoints are up.
 */
export async function explainConfig(
  config: string,
  query: ExplainQuery,
  atMs?: number,
): Promise<ExplainDocument | Refusal> {
  const { compiled, faults } = compileAll(config, {
    atMs,
    served: true,
    allUp: atMs !== undefined,
  });
  if (compiled === null) return { error: `${config} has errors`, faults };

  // The core's clock stands at 0 until the tick below.
  const scorer = createScorer(compiled, () => 0);
  const failure = await scorer.score();
  await scorer.close();
  if (failure !== null) return { error: failure.refusal };

  compiled.feed({ kind: "tick", now: SCORED_AFTER_MS });
  const { memory, core, loaded } = compiled;
  writeSubnetSettings(memory, loaded.node);
  const isZoneToBeSigned = createToBeSignedPredicate(loaded.state.zones);
  const explainer = createExplainer(memory, core, loaded.node.udpPayloadSizeMax, isZoneToBeSigned);
  const explanation = explainChain(explainer, query);
  return "error" in explanation ? explanation : { ...explanation, ...pickLookupWarnings(faults) };
}

/**
 * `azimuth explain --at`: explains the answer at a past time, from a saved table of that time. For
 * a future time, it uses the configuration and assumes that all endpoints are up.
 */
export async function explainPast(
  config: string,
  query: ExplainQuery,
  atMs: number,
): Promise<ExplainDocument | Refusal> {
  if (atMs > Date.now()) return explainConfig(config, query, atMs);

  const { value, faults } = loadConfig(resolve(config), { defaultCountryFile: "" });
  // Only the `node` section is needed, and it can often be read from a file with errors.
  const node = value?.node ?? salvageNode(config);
  if (node === null) return { error: `${config} has errors`, faults };

  const atSecs = Math.floor(atMs / 1000);
  const savedTable = findTableAtTime(node.stateFolder, atSecs);
  if (savedTable === null) {
    const oldest = listEarlierTables(node.stateFolder).at(-1);
    const since = oldest && new Date(oldest.savedAtSecs * 1000).toISOString();
    const available = since === undefined ? "there are none" : `the oldest is from ${since}`;
    return { error: `no saved table from that time exists in ${node.stateFolder}: ${available}` };
  }

  const memory = createMemory(
    Math.max(node.limits.tableMiB, Math.ceil(savedTable.octets / 2 ** 20)),
  );
  // The other fields of the result explain why the file cannot be read.
  const { header, ...failureDetails } = readTableFile(memory, savedTable.file, atSecs);
  if (header === null) return { error: `${savedTable.file} cannot be read`, ...failureDetails };
  publishTable(memory, header);
  writeSubnetSettings(memory, node);
  const noCore = null;
  return explainChain(createExplainer(memory, noCore, node.udpPayloadSizeMax), query);
}

/** Turns off all settings of the kernel but the list of resolvers whose private client subnets it accepts. */
function writeSubnetSettings({ settings }: Memory, { edns }: NodeConfig): void {
  writeSettings(settings, { ...settingsOff, privateSubnetsFrom: edns.privateSubnetsFrom ?? [] });
}
