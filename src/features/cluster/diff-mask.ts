// SPDX-License-Identifier: Apache-2.0
/**
 * Hides secrets in the diff of two revisions, because a diff is shown in terminals, browsers and
 * pull requests.
 */
import { normalize } from "node:path";
import { createSecretMask, NOT_SHOWN } from "../../state/config/inline-secrets.ts";
import { parseConfig } from "../../state/config/steer-cut.ts";
import { SHARED_CONFIG_NAME } from "../../state/revision/revision.ts";
import { isMapping } from "../../steering/resource/written.ts";

type Mask = (line: string) => string;

/** The options whose values are files with secrets. A revision that is made by API can bring such files along. */
const KEY_FILE_OPTIONS = new Set(["secretFile", "tokenFile", "headerFiles", "key", "kubeconfig"]);
const KEY_FILE_SECTIONS = ["keys", "probes", "loads", "sources"];

/**
 * Returns a function that gives the mask for the lines of a file. `configs` are the configurations
 * of both revisions.
 */
export function createDiffMasks(configs: readonly string[]): (path: string) => Mask {
  let keyFiles: ReadonlySet<string> | undefined;

  return (path) => {
    if (path === SHARED_CONFIG_NAME) return createSecretMask(configs);

    keyFiles ??= new Set([...new Set(configs)].flatMap(listKeyFiles));
    return keyFiles.has(path) ? () => NOT_SHOWN : (line) => line;
  };
}

function listKeyFiles(config: string): string[] {
  // Most configurations name none, and a large one takes seconds to parse.
  const mayNameAny = KEY_FILE_OPTIONS.values().some((option) => config.includes(option));
  const sections = mayNameAny ? parseConfig("", Buffer.from(config)).value : null;
  if (!isMapping(sections)) return [];

  return KEY_FILE_SECTIONS.flatMap((name) => findKeyFiles(sections[name], false));
}

function findKeyFiles(value: unknown, isKeyFile: boolean): string[] {
  if (typeof value === "string") return isKeyFile ? [normalize(value)] : [];
  if (!isMapping(value)) return [];

  return Object.entries(value).flatMap(([option, inner]) =>
    findKeyFiles(inner, KEY_FILE_OPTIONS.has(option) || (isKeyFile && typeof inner === "string")),
  );
}
