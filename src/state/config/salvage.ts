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
import { type Options, writtenNode } from "./node/written.ts";
import { decodeNode, type Machine, type NodeConfig } from "./node.ts";
import { readConfig } from "./read-text.ts";

/** Options without which a saved table cannot be served as it was. */
const ESSENTIAL: readonly string[] = ["name", "listen", "state", "api", "log", "limits"];

/** The whole section, despite errors in others; a returned string is its own error. */
export function readNode(file: string, machine = thisMachine()): NodeConfig | string {
  const path = resolve(file);
  const { octets, reason } = octetsOf(path);
  if (octets === null) return `${file}: ${reason}`;
  const { options, isWhole, placeOf } = writtenNode(path, octets);
  const resolvePath = (text: string): string => resolve(dirname(path), text);
  const { node, faults } = decodeNode(options, machine, resolvePath, placeOf);
  const found = faults.find((one) => severityOf(one) === "error");
  if (found === undefined && node !== null && isWhole) return node;
  const { line = 0, column = 0 } = found?.place ?? {};
  return `${file}:${line}:${column}: ${found?.detail ?? "section node is missing or cannot be read"}`;
}

/** Null if the file has no listen addresses, or cannot be read. */
export function salvageNode(file: string, machine = thisMachine()): NodeConfig | null {
  const path = resolve(file);
  const { octets } = octetsOf(path);
  if (octets === null) return null;
  const { options, isWhole } = writtenNode(path, octets);
  const placeOf = placeNowhere(path);
  const resolvePath = (text: string): string => resolve(dirname(path), text);
  const decode = (raw: Options): NodeConfig | null => {
    const { node, faults } = decodeNode(raw, machine, resolvePath, placeOf);
    return hasError(faults) ? null : node;
  };

  const written = { ...options, ...listenOf(options) };
  const sound = Object.entries(written).filter(([key, value]) => decode({ [key]: value }) !== null);
  const isComplete = isWhole && sound.length === Object.keys(options).length;
  if (!isComplete && !sound.some(([key]) => key === "listen")) return null;
  const essential = sound.filter(([key]) => ESSENTIAL.includes(key));
  return decode(Object.fromEntries(sound)) ?? decode(Object.fromEntries(essential));
}

function octetsOf(path: string) {
  try {
    return { octets: readConfig(path), reason: "" };
  } catch (error) {
    return { octets: null, reason: reasonOf(error) };
  }
}

function thisMachine(): Machine {
  return { hostName: hostname(), cpuCount: availableParallelism() };
}

/** Of several addresses those that can be read. */
function listenOf({ listen }: Options): Options {
  if (!Array.isArray(listen)) return {};
  const isSound = (one: unknown): boolean =>
    typeof one === "string" && typeof parseDnsListen(one) !== "string";
  return { listen: listen.filter(isSound) };
}
