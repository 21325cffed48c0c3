// SPDX-License-Identifier: Apache-2.0
/** Names the options of section `node` that `apply` leaves out, and that the server does not have. */
import { isDeepStrictEqual } from "node:util";
import { readRegular } from "../../base/system/file.ts";
import { type Options, readWrittenNode } from "../../state/config/node/written.ts";

/** `serverConfig` is the server's own file, if it is on this machine. Returns null for no options. */
export function describeIgnoredNode(config: string, serverConfig?: string): string | null {
  if (config === serverConfig) return null;

  const own = serverConfig === undefined ? {} : readOptions(serverConfig);
  const ignored = Object.entries(readOptions(config))
    .filter(([key, value]) => !isDeepStrictEqual(value, own[key]))
    .map(([key]) => `node.${key}`);
  if (ignored.length === 0) return null;
  return `not applied: ${ignored.join(", ")}. Each server reads the section node only from its own file`;
}

function readOptions(file: string): Options {
  const octets = readRegular(file);
  return typeof octets === "string" ? {} : readWrittenNode(file, octets).options;
}
