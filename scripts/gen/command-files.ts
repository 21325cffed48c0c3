// SPDX-License-Identifier: Apache-2.0
/** The table by which the command line finds the files of a command from its first word. */
import { globSync } from "node:fs";
import { join, relative } from "node:path";
import { commandSets } from "../../src/app/cli/verbs.ts";
import type { Commands } from "../../src/runtime/terminal/command.ts";

const SOURCES = join(import.meta.dirname, "../../src");
const FOLDER = join(SOURCES, "app/cli/gen");

export async function files(): Promise<Record<string, string>> {
  const loaders = new Map<unknown, string>();
  const patterns = ["app/cli/{*-commands,verbs}.ts", "features/*/commands.ts"];
  for (const file of globSync(patterns, { cwd: SOURCES }).map((path) => join(SOURCES, path))) {
    for (const [name, value] of Object.entries(await import(file)))
      loaders.set(value, `async () => (await import("${relative(FOLDER, file)}")).${name}`);
  }

  const rows = commandSets.map((set) => `  { words: ${listWords(set)}, load: ${loaders.get(set)} },`);
  const lines = [
    "// Generated from src/app/cli/verbs.ts by `npm run gen`. Do not edit.",
    "export const commandFiles = [",
    ...rows,
    "];",
  ];
  return { "src/app/cli/gen/command-files.ts": `${lines.join("\n")}\n` };
}

function listWords({ verbs, groups = [] }: Commands): string {
  return JSON.stringify([...new Set([...verbs, ...groups].map(({ name }) => name.split(" ")[0]))]);
}
