// SPDX-License-Identifier: Apache-2.0
/** Generated configuration: the JSON schema of editors, the reference page, a sample file in it. */
import { z } from "zod";
import { type OptionRow, listOptionSections } from "../../src/state/config/rows.ts";
import { createSampleConfig } from "../../src/state/config/sample.ts";
import { fileFields } from "../../src/state/config/schema.ts";

const PAGE =
  "<!-- Generated from src/state/config and src/steering/resource by scripts/gen.ts. Not edited. -->\n\n";

const INTRODUCTION = `# Configuration

All options of \`azimuth.yaml\`. Paths in it are relative to its own folder. Unknown keys are errors. Editors complete and check
the file with \`azimuth.schema.json\`.

\`<id>\` is a name that you choose, of up to 63 letters, digits, dots, hyphens and underscores. \`[]\` stands for each entry of a
list. Keys without a default are required; \`none\` means that the key may be left out. A list with one entry needs no brackets:
\`types: A\`.
`;

export function files(): Record<string, string> {
  return {
    "docs/reference/gen/config.md": page(),
    "docs/reference/gen/azimuth.schema.json": schema(),
  };
}

function schema(): string {
  const json = z.toJSONSchema(fileFields, {
    io: "input",
    // A list of one may be written without brackets (src/steering/resource/issues.ts).
    override({ jsonSchema }) {
      if (jsonSchema.type !== "array") return;
      Object.assign(jsonSchema, { type: ["array", "string", "number"] });
    },
  });
  const named = { $id: "https://azimuth.invalid/azimuth.schema.json", ...json };
  return `${JSON.stringify(named, null, 2)}\n`;
}

function page(): string {
  let out = `${PAGE}${INTRODUCTION}`;
  for (const section of listOptionSections()) {
    out += `\n## ${section.key}\n\n${section.doc}\n\n`;
    out += "| key | type | default | bounds | unit | meaning |\n|---|---|---|---|---|---|\n";
    for (const row of section.rows) out += line(row);
  }
  return `${out}\n## Sample\n\nEvery option of the node, and one resource of each kind.\n\n\`\`\`yaml\n${createSampleConfig()}\`\`\`\n`;
}

function line(row: OptionRow): string {
  const cells = [
    `\`${row.key}\``,
    row.type,
    row.default === "" ? "" : row.default === "none" ? "none" : `\`${row.default}\``,
    row.bounds,
    row.unit,
    row.doc,
  ];
  return `| ${cells.map((cell) => cell.replaceAll("|", "\\|")).join(" | ")} |\n`;
}
