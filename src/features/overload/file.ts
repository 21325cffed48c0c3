// SPDX-License-Identifier: Apache-2.0
/**
 * Saves the learned regular resolvers to `regulars.json` in the state folder, and reads them after
 * a restart. The file has durations and no dates, so the time in which the server is stopped does
 * not count.
 */
import type { Network } from "../../runtime/dataplane/overload.ts";
import { defineStateFile, parseRows, type ReadStatus } from "../../state/files/state-file.ts";
import { listCoveredNetworks, resolverNetworkToText } from "./networks.ts";
import type { Regular } from "./regulars.ts";

export const REGULARS_FILE_NAME = "regulars.json";
const VERSION = 1;

type Row = readonly [Network, Regular];

const file = defineStateFile(REGULARS_FILE_NAME, {
  sizeMax: 16 * 1024 * 1024,
  parse: (document) => parseRows(document, "networks", parseRow),
});

/** Rejects with errors of the file system. */
export async function writeRegularsFile(folder: string, members: Iterable<Row>): Promise<void> {
  const networks = Array.from(members, ([network, { activeSecs, idleSecs }]) => ({
    network: resolverNetworkToText(network),
    activeSecs,
    idleSecs,
  }));
  await file.writeInBackground(folder, { version: VERSION, networks });
}

export function readRegularsFile(folder: string): ReadStatus & { readonly rows: readonly Row[] } {
  const { value, ...status } = file.read(folder);
  return { rows: value ?? [], ...status };
}

function parseRow({
  network,
  activeSecs,
  idleSecs,
}: Readonly<Record<string, unknown>>): Row | null {
  const [parsedNetwork] = typeof network === "string" ? listCoveredNetworks(network, 1) : [];
  if (parsedNetwork === undefined || !isSecs(activeSecs) || !isSecs(idleSecs)) return null;
  return [parsedNetwork, { activeSecs, idleSecs }];
}

const isSecs = (value: unknown): value is number => Number.isFinite(value) && Number(value) >= 0;
