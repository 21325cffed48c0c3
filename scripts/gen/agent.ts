// SPDX-License-Identifier: Apache-2.0
/** The page of the agent's options. */
import { type AgentRow, agentRows } from "../../src/steering/agent/options.ts";

const HEAD = `<!-- Generated from src/steering/agent/options.ts by scripts/gen.ts. Not edited. -->

# Options of the agent

The configuration of \`azimuth agent\` is YAML. Paths are relative to its folder. [Report
load](../../load.md#the-agent) has an example.

\`ports\`, \`interfaces\` and \`push\` are lists, or values separated by spaces. \`number.a\` and \`capacity.a\` can also be
written as nested keys. If the file has only lines of \`key: value\`, a command is taken as it is written, without the escapes
of YAML. Begin the file with \`---\` to have them.

A source is \`file PATH\`, \`command …\`, a number, or \`metric URL NAME\`, which adds up all matching series of a page of metrics.

| option | default | meaning |
|---|---|---|
`;

export function files(): Record<string, string> {
  const rows = (agentRows as readonly AgentRow[]).map(({ key, default: written, doc }) => {
    const value = written === "" ? "" : `\`${written}\``;
    return `| \`${key}\` | ${value} | ${doc.replaceAll("|", "\\|")} |\n`;
  });
  return { "docs/reference/gen/agent.md": `${HEAD}${rows.join("")}` };
}
