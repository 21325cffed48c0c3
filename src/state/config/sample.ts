// SPDX-License-Identifier: Apache-2.0
/**
 * A complete sample of `azimuth.yaml`: every option of the node with its default and meaning, and
 * enough resources to steer one name.
 *
 * The node part is generated from the schema, so it is always up to date. The resources are written
 * by hand, because they should be a sensible example and not a complete list. A test loads the
 * whole sample.
 */
import { listOptionSections, type OptionRow } from "./rows.ts";

/** The sample as YAML text. It loads without faults where `zones/example.org.zone` exists. */
export function createSampleConfig(): string {
  const nodeRows = listOptionSections().find((section) => section.key === "node")?.rows ?? [];
  // Options below an id are left out, because the sample would have to invent one.
  const rows = nodeRows.filter(({ key }) => !key.includes("<id>"));
  return `node:\n${rows.map((row, i) => formatOption(row, rows[i - 1])).join("")}${RESOURCES}`;
}

/**
 * Formats one option with its description, and with the keys of any groups that `previous` has not
 * opened. An option without a default is commented out.
 */
function formatOption(row: OptionRow, previous: OptionRow | undefined): string {
  const groups = row.key.split(".");
  const key = groups.pop()!;
  const openGroups = previous?.key.split(".").slice(0, -1) ?? [];
  const firstNew = groups.findIndex((group, i) => group !== openGroups[i]);
  const groupLines = groups.map((group, i) => `${"  ".repeat(i + 1)}${group}:\n`);
  const newGroupLines = firstNew < 0 ? "" : groupLines.slice(firstNew).join("");

  const indent = "  ".repeat(groups.length + 1);
  const facts = [row.bounds, row.unit].filter((fact) => fact !== "").join(" ");
  const doc = `${indent}# ${row.doc}${facts === "" ? "" : ` (${facts})`}\n`;
  const line = row.default === "none" ? `# ${key}:` : `${key}: ${row.default}`;
  const text = `${newGroupLines}${doc}${indent}${line.trimEnd()}\n`;

  // The group `oidc` has required keys without a default, so all of it is commented out.
  return groups.includes("oidc") ? text.replaceAll(/^( +)(?=\w)/gm, "$1# ") : text;
}

const RESOURCES = `
pops:
  fra: { latitude: 50.11, longitude: 8.68, country: DE }
  iad: { latitude: 38.95, longitude: -77.45, country: US }

probes:
  web: { kind: http, port: 80, method: HEAD, path: /healthz, host: www.example.org }

pools:
  www-eu:
    probes: [web]
    endpoints:
      fra1: { pop: fra, v4: 192.0.2.1, v6: "2001:db8::1" }
      fra2: { pop: fra, v4: 192.0.2.2, v6: "2001:db8::2", weight: 50 }
  www-us:
    probes: [web]
    endpoints:
      iad1: { pop: iad, v4: 198.51.100.1, v6: "2001:db8:1::1" }

maps:
  world:
    # The database that comes along, or the path of another one.
    database: builtin
    networks:
      office: { prefixes: [203.0.113.0/24], location: EU/DE }
    default: EU

policies:
  www:
    map: world
    match:
      # The most specific location wins; pools are in failover order.
      net/office: [www-eu, www-us]
      EU: [www-eu, www-us]
      NA: [www-us, www-eu]
      default: [www-eu, www-us]

zones:
  example.org:
    file: zones/example.org.zone
    steer:
      www: www
`;
