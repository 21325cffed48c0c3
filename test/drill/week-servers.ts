// SPDX-License-Identifier: Apache-2.0
/** The steps of an ordinary week that change its servers. */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { stringify } from "yaml";
import { ask, show } from "./dns.ts";
import { nodeSection } from "./files.ts";
import { joinByToken } from "./identities.ts";
import { api, command, createServer, type Server, start, stop } from "./server.ts";
import { NEW_SERVER, type Week } from "./week.ts";
import { writeTexts, zoneText } from "./week-files.ts";

export async function upgrade(week: Week, server: Server): Promise<void> {
  const { world } = week;
  const next = 1 - server.program;
  const act = () => command(world, server, ["upgrade", "--wait", "90"], next);
  if ((await week.expect({}, act)) === null) return;
  server.program = next;
  await week.holds("the other version runs", async () => {
    const { status, text } = await api(server, "GET", "/api/v1/status");
    const isRight = status === 200 && JSON.parse(text).version === world.programs[next].version;
    return isRight ? null : `${server.name}: ${status} ${text.slice(0, 200)}`;
  });
}

/**
 * A single server brings a zone of the API, which is meant to stay. It also has its own idea of `app`, which is not
 * meant to reach the cluster's clients, and a zone file that the cluster lacks, whose end has to be named.
 */
export async function joinCluster(week: Week, address: string): Promise<void> {
  const { world } = week;
  const server = createServer(world, NEW_SERVER, "member");
  const zones = { "cdn.example": { file: "own.zone" }, "own.example": { file: "own.zone" } };
  const configure = (kind: Server["kind"]) =>
    writeTexts(server.folder, {
      "own.zone": zoneText(60, 1),
      "azimuth.yaml": nodeSection(world, { ...server, kind }) + stringify({ zones }),
    });
  configure("single");
  await start(world, server);
  const file = writeTexts(server.folder, { "brought.zone": zoneText(60, 1, `www A ${address}`) });
  for (const words of [
    `zone add brought.example --file ${file}`,
    "record set cdn.example app A 192.0.2.199",
  ]) {
    await week.holds("a single server takes changes", async () => {
      const { code, text } = await command(world, server, words.split(" "));
      return code === 0 ? null : text;
    });
  }
  await stop(server, "SIGTERM");
  world.servers.push(server);
  const joined = world.shape.hasTokens
    ? await joinByToken(world, server, world.servers[0], "--force")
    : null;
  if (joined === null) configure("member");
  const done = await week.expect({ "www.brought.example A": address }, async () => {
    await start(world, server);
    // With etcd the start is enough.
    const words = ["fleet", "add", server.name, `${server.host.v4}:5301`];
    const added =
      joined ??
      (world.etcd ? { code: 0, text: "" } : await command(world, world.servers[0], words));
    await week.holds("the cluster gets the zone of the new server", async () => {
      const seen = show(await ask(world.servers[0].host.v4, "www.brought.example", "A"));
      return seen === address ? null : seen;
    });
    return added;
  });
  const isNamed = async () => {
    const files = globSync(join(server.state, "unmerged/*"));
    const text = [done?.text, ...files.map((one) => readFileSync(one, "utf8"))].join("\n");
    return text.includes("own.example") ? null : `nothing names own.example: ${text}`;
  };
  await week.holds("the harm is named", isNamed, 4000);
}
