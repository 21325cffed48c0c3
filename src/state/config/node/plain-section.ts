// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the section `node` alone, if it is written in the usual way. Commands and a starting server need
 * little of it, and would wait longer for the schema and a large file than for their own work.
 * written.ts reads all other forms.
 */
import { dirname, resolve } from "node:path";
import { textOf } from "../../../base/common/text.ts";
import { readYamlStrings } from "../../../base/common/yaml.ts";
import { suggest } from "../../../steering/resource/suggest.ts";
import { readConfig } from "../read-text.ts";
import { extractNodeSection, STATE_DEFAULT } from "./section.ts";

/** What the section is assumed to hold. Nothing has checked it. */
interface PlainSection {
  readonly state?: string;
  readonly limits?: { readonly tableMiB?: string };
  readonly xdp?: unknown;
}

/** Null if there is no such section, as in JSON, or it cannot be parsed alone. Throws if the file cannot be read. */
export function readPlainSection(file: string): PlainSection | null {
  const text = textOf(readConfig(file, { acceptsUnfinished: true }));
  const documents = readYamlStrings(extractNodeSection(text));
  const [root] = Array.isArray(documents) ? (documents as { node?: unknown }[]) : [];
  return typeof root?.node === "object" ? root.node : null;
}

/** Returns the state folder, or null if there is any doubt. */
export function readPlainStateFolder(file: string): string | null {
  try {
    const section = readPlainSection(file);
    if (section === null) return null;

    const mayHaveTypo = Object.keys(section).some((key) => suggest(key, ["state"]) !== null);
    const { state = mayHaveTypo ? "" : STATE_DEFAULT } = section;
    // Without a slash the loader may take it for a number, or for null.
    return typeof state === "string" && state.includes("/") ? resolve(dirname(file), state) : null;
  } catch {
    return null;
  }
}
