// SPDX-License-Identifier: Apache-2.0
/** Writes the defaults of the section `node`, so that a start builds no schema for what is left out. */
import { nodeFields } from "../../src/state/config/schema.ts";

export function files(): Record<string, string> {
  const rows = Object.entries(nodeFields.parse({})).map(
    ([key, value]) => `  ${key}: ${JSON.stringify(value)},\n`,
  );
  return {
    "src/state/config/gen/node-defaults.ts": `// Generated from src/state/config/schema.ts by \`npm run gen\`. Do not edit.
import type * as z from "zod";
import type { nodeFields } from "../schema.ts";

export const makeNodeDefaults = (): z.output<typeof nodeFields> => ({
${rows.join("")}});
`,
  };
}
