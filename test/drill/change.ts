// SPDX-License-Identifier: Apache-2.0
/** How an operator changes the configuration: in the files of a single server, or by `apply`. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { ask, askText } from "./dns.ts";
import { nodeSection, sharedSections, zoneFiles } from "./files.ts";
import { addressOf, CLIENTS, type Config, latest, MACHINES } from "./model.ts";
import { Broken } from "./patience.ts";
import { command, type Server } from "./server.ts";
import type { Outcome } from "./system.ts";
import { running, type World, writeFiles } from "./world.ts";

/** The latest configuration with these changes. Its new version shows when it is served. */
export function nextConfig({ model }: World, changes: Partial<Config>): Config {
  const version = Math.max(...model.history.map((config) => config.version)) + 1;
  return { ...latest(model), version, ...changes };
}

/** Replaces the files of a single server, whether it runs or not. */
export function edit(world: World, config: Config): void {
  world.model.history.push(config);
  world.model.possible = [config];
  writeFiles(world, world.servers[0]!);
}

export async function reload(world: World, server: Server): Promise<Outcome> {
  const outcome = await command(world, server, ["reload"]);
  if (outcome.code !== 0) return outcome;
  if (world.typos.size > 0 || server.hasTypo) {
    throw new Broken("D2", "a reload with a typo fails", `${server.name}: ${outcome.text}`);
  }
  await expectServed(server, latest(world.model));
  return outcome;
}

/** Writes a checkout as an operator has it, and returns the path of its configuration. */
export function checkout(world: World, server: Server, config: Config): string {
  const folder = join(world.folder, "checkout");
  mkdirSync(folder, { recursive: true });
  const text = nodeSection(world, { ...server, hasTypo: false }) + sharedSections(world, config);
  for (const [name, content] of Object.entries({ ...zoneFiles(config), "azimuth.yaml": text })) {
    writeFileSync(join(folder, name), content);
  }
  return join(folder, "azimuth.yaml");
}

export function apply(world: World, server: Server, config: Config): Promise<Outcome> {
  return propose(world, server, config, ["apply", checkout(world, server, config), "--yes"]);
}

/** Runs a command that is to bring `config` into force in a cluster, and tests what it reports. */
export async function propose(
  world: World,
  server: Server,
  config: Config,
  args: readonly string[],
): Promise<Outcome> {
  const { model } = world;
  model.history.push(config);
  model.possible.push(config);
  const outcome = await command(world, server, args);
  const revision = /Revision (\d+) is agreed on/.exec(outcome.text);
  if (revision === null) return outcome;
  model.possible = [config];
  model.revisions.set(Number(revision[1]), config);
  const named = /^It is in force on (.*)\.$/m.exec(outcome.text)?.[1]?.split(/\W+/) ?? [];
  // Without troubles success speaks for the followers too.
  const isEverywhere = outcome.code === 0 && world.broken.size === 0;
  for (const one of running(world)) {
    if (isEverywhere || named.includes(one.name)) await expectServed(one, config);
  }
  return outcome;
}

/** Asks once: the command has said that the configuration is in force. */
async function expectServed({ name, host }: Server, config: Config): Promise<void> {
  const version = await askText(host.v4, "version.example.org");
  const { values } = await ask(host.v4, "www.example.org", "A", CLIENTS.fra);
  const addresses = MACHINES.map((machine) => addressOf(machine, "A", config.addressing));
  const isOld = ![String(config.version), "TIMEOUT"].includes(version);
  if (isOld || values.some((address) => !addresses.includes(address))) {
    const seen = `${name} has version ${version} and ${values}, not ${config.version} and one of ${addresses}`;
    throw new Broken("D2", "what is reported as in force is served", seen);
  }
}
