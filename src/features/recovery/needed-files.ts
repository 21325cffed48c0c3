// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the files that a server needs besides its zones and its state, such as certificates,
 * databases and programs. A backup includes them, and a restore reports those that are missing.
 */
import { accessSync, constants, existsSync, readdirSync, statSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { findCredentialSource, KEYS_FOLDER } from "../../base/system/credentials.ts";
import { defaultCountryFile } from "../../base/system/default-country.ts";
import { readTextFile } from "../../base/system/text-file.ts";
import { listFiles } from "../../runtime/sources/file.ts";
import { listAccessFiles } from "../../runtime/sources/kubernetes/access.ts";
import type { Loaded } from "../../state/config/load.ts";
import { parseOptions } from "../../steering/agent/parse-options.ts";
import type { Listing } from "../../steering/resource/listings.ts";

/**
 * `files` has all paths that the configuration has read, and `folders` those of them that are
 * folders.
 */
export type Sources = Pick<Loaded, "node" | "state" | "files" | "folders">;

export interface NeededFiles {
  /** Certificates, secrets, databases, lists and strategies. */
  readonly required: readonly string[];
  /**
   * Programs and other files that a package or a tool may own. A backup is written and
   * restored also if one cannot be read or written.
   */
  readonly optional: readonly string[];
  /**
   * Files with health verdicts. They are left out, because a restored one would be taken for a
   * fresh verdict.
   */
  readonly volatile: readonly string[];
}

export function listNeededFiles(config: string, sources: Sources): NeededFiles {
  const { node, state, files, folders } = sources;
  const cleanPaths = (paths: readonly string[]): string[] =>
    [...new Set(paths)].filter((file) => file !== "" && !isProvided(file, node.stateFolder));

  const required = [
    config,
    ...files.filter((file) => !folders.includes(file)),
    ...(node.strategiesFolder === null ? [] : listFilesAt(node.strategiesFolder)),
  ];
  // `KEYS_FOLDER` has the key files of the system's service, such as those for TLS. They belong to
  // the configuration beside it.
  const hasKeys = dirname(config) === dirname(KEYS_FOLDER) && existsSync(KEYS_FOLDER);
  const optional = [
    ...(hasKeys ? listIfPermitted(KEYS_FOLDER) : []),
    ...listPrograms(sources),
    ...(state.sources ?? []).flatMap(({ lookup }) => listSourceFiles(lookup)),
    ...listAgentFiles(join(dirname(config), "agent.yaml")),
  ];
  const volatile = state.probes.flatMap(({ file }) => file?.path ?? []);
  return {
    required: cleanPaths(required),
    optional: cleanPaths(optional),
    volatile: cleanPaths(volatile),
  };
}

/**
 * Whether a file needs no separate backup: those of a cluster are in its revisions, and the default
 * database comes with the program.
 */
export function isProvided(file: string, stateFolder: string): boolean {
  return file.startsWith(join(stateFolder, "cluster/")) || file === defaultCountryFile();
}

/**
 * Lists the needed files that this machine lacks, by the path at which the operator has to put
 * them.
 */
export function listLackingFiles(config: string, sources: Sources): readonly string[] {
  const { required, optional, volatile } = listNeededFiles(config, sources);
  return [...required, ...optional, ...volatile]
    .map(findOriginal)
    .filter((file) => !existsSync(file));
}

export const findOriginal = (file: string): string => findCredentialSource(file) ?? file;

export function isReadable(file: string): boolean {
  try {
    accessSync(file, constants.R_OK);
    return statSync(file).isFile();
  } catch {
    return false;
  }
}

/**
 * Lists the command for anycast, the programs that probes name, and all other files in the folder
 * of commands. "" stands for no command.
 */
function listPrograms({ node, state }: Sources): readonly string[] {
  const { commandsFolder: folder, stateFolder, anycast } = node;
  const announcer = anycast?.command ?? "";
  if (folder === undefined) return [announcer];

  const named = state.probes.flatMap(({ command }) => (command ? join(folder, command[0]!) : []));
  // With `commands: .` the state folder is inside the folder of commands, and must be left out.
  const isState = (file: string): boolean =>
    file.startsWith(`${stateFolder}/`) && !folder.startsWith(`${stateFolder}/`);
  return [announcer, ...named, ...listIfPermitted(folder).filter((file) => !isState(file))];
}

/** Lists the files that a source of discovery reads. "" stands for a file that is not set. */
function listSourceFiles(lookup: Listing): readonly string[] {
  switch (lookup.kind) {
    case "srv":
      return [];
    case "file": {
      const { names, error } = listFiles(lookup.paths);
      // If the files cannot be listed, the paths themselves are added, so that they are reported as
      // lacking.
      return error === undefined ? [...names] : [...names, ...lookup.paths];
    }
    case "kubernetes":
      return listAccessFiles(lookup);
    default:
      return [lookup.tokenFile, lookup.ca, lookup.certificate, lookup.keyFile];
  }
}

/**
 * Lists the agent's configuration, and the files that it names. If it cannot be read or has errors,
 * it is listed alone.
 */
function listAgentFiles(file: string): readonly string[] {
  if (!existsSync(file)) return [];
  const text = readTextFile(file);
  if (typeof text !== "string") return [file];

  const agent = parseOptions(text, (path) => resolve(dirname(file), path));
  if (!("listen" in agent)) return [file];
  const { tokenFile, certificate, key, clientCa, push } = agent;
  return [file, tokenFile, certificate, key, clientCa, push?.tokenFile ?? ""];
}

/** Returns the folder itself if it cannot be listed, so that it is reported as lacking. */
function listIfPermitted(folder: string): readonly string[] {
  try {
    return listFilesAt(folder);
  } catch {
    return [folder];
  }
}

/** Lists the files below a folder, except temporary ones. Any other path is returned as it is. */
export function listFilesAt(path: string): readonly string[] {
  const isFile = (file: string) => statSync(file, { throwIfNoEntry: false })?.isFile() === true;
  if (!existsSync(path) || isFile(path)) return [path];
  return readdirSync(path, { recursive: true, encoding: "utf8" })
    .filter((name) => !/\.(tmp|new\d*)$/.test(name))
    .map((name) => join(path, name))
    .filter(isFile)
    .sort();
}
