// SPDX-License-Identifier: Apache-2.0
/**
 * Runs what a page of the documentation prints: each complete configuration is served, and the
 * commands below it must print what the page says. Loopback only: an example with probes sends them to
 * `probeAddress: 127.0.0.1`.
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, readFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import type { TestContext } from "node:test";
import { parse } from "yaml";
import {
  countryMmdb,
  createSite,
  launcherEnv,
  type Sections,
  startTestDaemon,
  until,
} from "./daemon.ts";
import { freePort } from "./ports.ts";
import { LAUNCHER } from "./program.ts";
import { writeMmdb } from "./steering/mmdb-writer.ts";
import { runVerb } from "./verbs.ts";

/** Why the commands of a page cannot run here, or false. */
export const noDig = spawnSync("dig", ["-v"]).status === 0 ? false : "not installed: dig";

export interface Command {
  readonly line: string;
  /** What the page prints below it; `…` stands for any number of lines. */
  readonly output: readonly string[];
}

/** A complete configuration of a page, with the commands between it and the next one. */
export interface Example {
  readonly title: string;
  readonly config: string;
  readonly commands: readonly Command[];
}

export function readPage(path: string): string {
  return readFileSync(join(import.meta.dirname, "../..", path), "utf8");
}

/** The first block of a kind, such as `nginx`, of a page. */
export function blockOf(path: string, kind: string): string {
  return new RegExp(`^\`\`\`${kind}\\n([\\s\\S]*?)^\`\`\``, "m").exec(readPage(path))![1]!;
}

/** The first zone file of a page. */
export function zoneOf(page: string): string {
  return /^```zone\n([\s\S]*?)^```/m.exec(page)![1]!;
}

export function examplesOf(page: string): readonly Example[] {
  const examples: { title: string; config: string; commands: Command[] }[] = [];
  let title = "";
  for (const found of page.matchAll(
    /^##? (?<title>.*)$|^```(?<kind>\w*)\n(?<text>[\s\S]*?)^```/gm,
  )) {
    const { kind, text: block = "" } = found.groups!;
    if (found.groups!["title"] !== undefined) title = found.groups!["title"];
    if (kind === "yaml" && block.startsWith("node:")) {
      examples.push({ title, config: block, commands: [] });
    }
    if (kind === "console") examples.at(-1)?.commands.push(...commandsOf(block));
  }
  return examples;
}

export function commandsOf(block: string): readonly Command[] {
  return block
    .split(/^\$ /m)
    .slice(1)
    .map((part) => {
      const [line = "", ...output] = part.trimEnd().split("\n");
      return { line, output };
    });
}

/** A server that serves one example after the other. */
export interface Stage {
  /** Serves the example, and returns what each of its commands prints, with the ports of the page. */
  run(example: Example, zone: string): Promise<readonly string[]>;
}

/** Starts a server on which the configurations and commands of a documentation page can be run. */
export async function openStage(t: TestContext): Promise<Stage> {
  const api = String(await freePort());
  const site = createSite(t, { node: { api: `127.0.0.1:${api}` }, zones: {} });
  site.write("country.mmdb", countryMmdb(COUNTRIES));
  site.write("GeoLite2-ASN.mmdb", asnDatabase());
  site.write("resolvers.csv", "8.8.8.0/24,EU/DE\n");
  site.write("bin/azimuth", `#!/bin/sh\nexec "${process.execPath}" "${LAUNCHER}" "$@"\n`);
  chmodSync(site.path("bin/azimuth"), 0o755);
  const PATH = [site.path("bin"), process.env["PATH"]].join(delimiter);
  const server = await startTestDaemon(site);
  const port = String(server.v4.port);
  const print = async (line: string): Promise<string> => {
    const command = line.replaceAll("5300", port).replaceAll("8443", api);
    // What needs no shell needs no process either.
    const [, verb] = /^azimuth ([\w ./:,=-]+)$/.exec(command) ?? [];
    if (verb !== undefined) {
      const { out, err } = await runVerb(site, ...verb.split(/ +/));
      return (out + err).replaceAll(port, "5300").replaceAll(api, "8443");
    }
    const child = spawn("sh", ["-c", `${command} 2>&1`], {
      cwd: site.folder,
      env: { ...launcherEnv(), PATH, NO_COLOR: "1" },
      stdio: ["ignore", "pipe", "inherit"],
    });
    const [output] = await Promise.all([text(child.stdout), once(child, "close")]);
    return output.replaceAll(port, "5300").replaceAll(api, "8443");
  };
  const reload = async (): Promise<void> => {
    const { status, text: reply } = await server.api("/api/v1/reload", "POST");
    assert.equal(status, 200, reply);
  };
  const run = async ({ config, commands }: Example, zone: string) => {
    // As for a reader, who starts each example anew.
    site.configure({ node: { api: `127.0.0.1:${api}` }, zones: {} });
    await reload();
    site.replace("zones/example.org.zone", zone);
    site.configure(sectionsOf(config, api));
    await reload();
    await until("every endpoint is up", async () => {
      const { endpoints } = (await server.api("/api/v1/status")).body;
      return endpoints.up === endpoints.total;
    });
    const printed: string[] = [];
    for (const { line } of commands) printed.push(await print(line));
    return printed;
  };
  return { run };
}

/** The configuration of a page for a test: nothing leaves the machine, no client returns slowly. */
function sectionsOf(config: string, api: string): Sections {
  const small = config.replaceAll("country: default", "country: country.mmdb");
  const { node, ...sections } = parse(small.replaceAll("8443", api));
  for (const { probes, endpoints } of Object.values<Pool>(sections.pools ?? {})) {
    for (const { probeAddress } of Object.values(endpoints)) {
      assert.ok(probes === undefined || probeAddress === "127.0.0.1", "probes stay on loopback");
    }
  }
  for (const policy of Object.values<Record<string, unknown>>(sections.policies ?? {})) {
    // One that names others starts as they do.
    if (!JSON.stringify(policy).includes('"policy:')) policy["slowStartSecs"] = 0;
  }
  assert.deepEqual(node.listen, ["127.0.0.1:5300"]);
  return { ...sections, node: { api: `127.0.0.1:${api}` } };
}

interface Pool {
  readonly probes?: unknown;
  readonly endpoints: Readonly<Record<string, { readonly probeAddress?: string }>>;
}

/** Networks that the examples ask for. To compile the whole world takes seconds for each example. */
const COUNTRIES = {
  "8.8.8.0/24": "US",
  "81.2.69.0/24": "GB",
  "85.214.0.0/16": "DE",
  "202.166.0.0/16": "SG",
  "2001:db8:8000::/33": "US",
};

function asnDatabase(): Uint8Array {
  const data = { autonomous_system_number: 15169, autonomous_system_organization: "example" };
  const networks = ["8.8.8.0/24", "2001:db8:8000::/33"].map((prefix) => ({ prefix, data }));
  return writeMmdb({ databaseType: "GeoLite2-ASN", networks });
}

/** Fails unless a command printed what its page says. Empty lines and the width of columns do not count. */
export function assertPrinted({ line, output }: Command, printed: string): void {
  const linesOf = (text: readonly string[]) =>
    text.map((one) => one.trim().replaceAll(/\s+/g, " ")).filter((one) => one !== "");
  const pattern = linesOf(output).map((one) => {
    if (one === "…") return "(?:.*\n)*?";
    return `${one.replaceAll(/[\\^$.*+?()[\]{}|]/g, "\\$&").replaceAll("…", ".*")}\n`;
  });
  const got = linesOf(printed.split("\n")).map((one) => `${one}\n`);
  assert.match(got.join(""), new RegExp(`^${pattern.join("")}$`), `$ ${line}\n${printed}`);
}
