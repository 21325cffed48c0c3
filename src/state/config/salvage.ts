// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the valid options of section `node` from a configuration with errors. They are enough to
 * serve a saved table if there is no last good configuration, for example after an upgrade.
 *
 * Each option is independent. Options with an error are left out, and so are those lost in a syntax
 * error. The exception is `listen`: a server on wrong addresses is worse than none. So if `listen`
 * cannot be read, there is no result, unless the file clearly does not set it.
 */

import { availableParallelism, hostname } from "node:os";
import { dirname, resolve } from "node:path";
import { hasError, severityOf } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { placeNowhere } from "../../steering/resource/place.ts";
import { parseDnsListen } from "./listen.ts";
import { type Options, readWrittenNode } from "./node/written.ts";
import { decodeNode, type Machine, type NodeConfig } from "./node.ts";
import { readConfig } from "./read-text.ts";

/** Options without which a saved table cannot be served as it was. */
const ESSENTIAL_OPTIONS: readonly string[] = ["name", "listen", "state", "api", "log", "limits"];

/**
 * Reads the whole section `node`, despite errors in other sections. Returns an error message if the
 * section itself has an error.
 */
export function readNode(file: string, machine = describeThisMachine()): NodeConfig | string {
  const path = resolve(file);
  const { octets, reason } = tryReadConfig(path);
  if (octets === null) return `${file}: ${reason}`;

  const { options, isWhole, placeOf } = readWrittenNode(path, octets);
  const resolvePath = (text: string): string => resolve(dirname(path), text);
  const { node, faults } = decodeNode(options, machine, resolvePath, placeOf);

  const firstError = faults.find((finding) => severityOf(finding) === "error");
  if (firstError === undefined && node !== null && isWhole) return node;
  const { line = 0, column = 0 } = firstError?.place ?? {};
  return `${file}:${line}:${column}: ${firstError?.detail ?? "section node is missing or cannot be read"}`;
}

/** Returns the valid options, or null if the listen addresses or the file cannot be read. */
export function salvageNode(file: string, machine = describeThisMachine()): NodeConfig | null {
  const path = resolve(file);
  const { octets } = tryReadConfig(path);
  if (octets === null) return null;

  const { options, isWhole } = readWrittenNode(path, octets);
  const placeOf = placeNowhere(path);
  const resolvePath = (text: string): string => resolve(dirname(path), text);
  const decode = (raw: Options): NodeConfig | null => {
    const { node, faults } = decodeNode(raw, machine, resolvePath, placeOf);
    return hasError(faults) ? null : node;
  };

  const written = { ...options, ...keepValidListen(options) };
  const validOptions = Object.entries(written).filter(
    ([key, value]) => decode({ [key]: value }) !== null,
  );

  const isComplete = isWhole && validOptions.length === Object.keys(options).length;
  if (!isComplete && !validOptions.some(([key]) => key === "listen")) return null;
  // Options that are valid alone may still conflict. Then only the essential ones are used.
  const essential = validOptions.filter(([key]) => ESSENTIAL_OPTIONS.includes(key));
  return decode(Object.fromEntries(validOptions)) ?? decode(Object.fromEntries(essential));
}

function tryReadConfig(path: string) {
  try {
    return { octets: readConfig(path, { acceptsUnfinished: true }), reason: "" };
  } catch (error) {
    return { octets: null, reason: reasonOf(error) };
  }
}

function describeThisMachine(): Machine {
  return { hostName: hostname(), cpuCount: availableParallelism() };
}

function keepValidListen({ listen }: Options): Options {
  if (!Array.isArray(listen)) return {};
  const isValid = (address: unknown): boolean =>
    typeof address === "string" && typeof parseDnsListen(address) !== "string";
  return { listen: listen.filter(isValid) };
}
