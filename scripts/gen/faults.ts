// SPDX-License-Identifier: Apache-2.0
/** The page of faults: every code that a check can print, by the room that finds it. */
import { type FaultRow, faults } from "../../src/base/common/faults.ts";

const PAGE = "<!-- Generated from src/base/common/faults.ts by scripts/gen.ts. Not edited. -->\n\n";

const INTRODUCTION = `# Errors and warnings

What Azimuth can find in a configuration, a zone file or another file. Each finding is printed with file, line and column.
Input with an error is refused, and the previous version stays in service. Input with a warning is used.
`;

/** Headings by the first word of a code. */
const HEADINGS: Readonly<Record<string, string>> = {
  FILE: "Files",
  CONFIG: "Configuration",
  ZONE: "Zones",
  MAP: "Maps",
  TABLE: "Tables",
};

export function files(): Record<string, string> {
  const groups = new Map<string, [string, FaultRow][]>();
  for (const [code, row] of Object.entries(faults) as [string, FaultRow][]) {
    const word = code.slice(0, code.indexOf("_"));
    const heading = HEADINGS[word] ?? `${word[0]}${word.slice(1).toLowerCase()}`;
    const group = groups.get(heading) ?? [];
    group.push([code, row]);
    groups.set(heading, group);
  }
  let page = `${PAGE}${INTRODUCTION}`;
  for (const [heading, rows] of groups) {
    page += `\n## ${heading}\n\n| code | severity | rule | see |\n|---|---|---|---|\n`;
    for (const [code, row] of rows) {
      page += `| ${code} | ${row.severity} | ${cell(row.text)} | ${cell(row.see ?? "")} |\n`;
    }
  }
  return { "docs/reference/gen/faults.md": page };
}

function cell(text: string): string {
  return text.replaceAll("|", "\\|");
}
