// SPDX-License-Identifier: Apache-2.0
/** Asks every route and runs every command on a voter and a follower that have a secret in every place. */
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { verbs } from "../../../src/app/cli/verbs.ts";
import { createGuarded, type Guarded, writeFile } from "../../support/cluster/guarded.ts";
import { until, zoneText } from "../../support/daemon.ts";
import { everyRoute, listPaths } from "../../support/every-route.ts";

/** They would end the servers. Their replies are a fixed text. */
const ROUTES_LEFT_OUT = new Set(["stop", "upgrade"]);

const QUERIES: Readonly<Record<string, string>> = {
  getLatencyTargets: "?policy=web&client=192.0.2.1",
  explain: "?name=www.example.org&client=192.0.2.1",
  select: "?name=www.example.org&client=192.0.2.1",
  redirect: "?name=www.example.org&client=192.0.2.1",
  "powerdns.search": "?q=*",
};

/** They set up, start or end a program, or need a terminal. */
const VERBS_LEFT_OUT =
  /^(init|join|serve|agent|announce|stop|upgrade|install-.*|move|xdp|fleet add|import|compare)$/;

/** By the name of the verb, or else of an argument. A verb with a new kind of argument fails the test. */
const ARGUMENTS: Readonly<Record<string, string>> = {
  check: "next.yaml",
  apply: "next.yaml",
  rollback: "2",
  diff: "2 3",
  backup: "backup.tar",
  restore: "backup.tar",
  export: "exported --checkout --force",
  invite: "follower --list",
  "source try": "list",
  "source accept": "list",
  "database update": "feed",
  "database put": "feed org",
  "database rollback": "feed",
  "resource show": "probes",
  "verdict send": "pushed up web/a",
  "token add": "admin --role read",
  select: "www.example.org --client 192.0.2.1",
  "zone set": "example.org --notify 192.0.2.9",
  "endpoint add": "web/b pop=fra v4=192.0.2.9",
  "endpoint set": "web/a weight=2",
  "endpoint replace": "127.0.0.1 192.0.2.9",
  "pool add": "other probes=[web]",
  "pool set": "web probes=[web]",
  "policy add": "other pool=web",
  "policy set": "web ttlSecs=7",
  "steer add": "b.example.org policy=web",
  "steer set": "www.example.org policy=found",
  "resource add": "probes other kind=http",
  "resource set": "probes web path=/a",
  "force auto": "--all",
  relearn: "web",
  "dnssec import": "example.org keys --from org",
  completion: "bash",
  name: "www.example.org",
  new: "next.yaml",
  apex: "example.org",
  zone: "example.org",
  file: "org",
  path: "keys",
  value: "x".repeat(43),
  id: "web",
  kind: "probes",
  subject: "fra",
  member: "nobody",
  type: "A",
  data: "192.0.2.2",
  user: "nobody",
  key: "zsk",
  what: "clock",
};

function listArguments({ name, arguments: rows, options }: (typeof verbs)[number]): string[] {
  const needed = rows.filter(({ required }) => required).map((row) => ARGUMENTS[row.name]);
  const words = ARGUMENTS[name] ?? needed.join(" ");
  assert.ok(name in ARGUMENTS || !needed.includes(undefined), `add arguments for ${name}`);

  const hasDryRun = options.some(({ flags }) => flags === "--dry-run");
  return `${name} ${words} ${hasDryRun ? "--dry-run" : ""}`.split(" ").filter(Boolean);
}

/** Gives `what: the places of its secrets` for each output that has any. */
function createSearch({ findSecrets }: Guarded) {
  const leaks = new Set<string>();
  return {
    leaks,
    search(what: string, text: string): void {
      const places = findSecrets(text);
      if (places.length > 0) leaks.add(`${what}: ${places.join(", ")}`);
    },
  };
}

test("no output contains a secret", async (t) => {
  const world = await createGuarded(t);
  const { voter, servers, tokens, request, verb, checkout, environment } = world;

  await t.test("the secrets are in use, and their receiver echoes them", async () => {
    await verb(voter, "database update feed");
    const wanted =
      "webhook path,otlp,database,probe-token,probe-header,load-token,source query,consul,kubeconfig";
    await until("all were sent", () => {
      const sent = world.findSecrets(world.echo.requests.join());
      return wanted.split(",").every((place) => sent.includes(place));
    });
    assert.ok([...world.secrets.keys()].some((place) => place.includes("state/dnssec")));
  });

  await t.test("an export into a checkout has no secrets, and `apply` restores them", async () => {
    await world.run(checkout, "export . --checkout --force", environment);
    const config = readFileSync(join(checkout.folder, "azimuth.yaml"), "utf8");
    assert.deepEqual(world.findSecrets(config), []);
    assert.match(config, /list\?token=kept-on-servers/);
    const changed = (await world.run(checkout, "apply --dry-run", environment)).match(/^[+-].*/gm);
    assert.deepEqual(changed, ["+  made:", "+    name: made.", "+    fromApi: true"]);

    // Each edit is near a secret, so the lines around it are in the diff.
    const edits = config.replaceAll(/^( +)(secret|tokenFile):/gm, "$1# edit\n$&");
    writeFile(checkout.folder, "azimuth.yaml", edits);
    const preview = await world.run(checkout, "apply --markdown", environment);
    assert.match(preview, /secret: \(not shown\).*/s);
    assert.match(preview, /token=\(not shown\)/);
    assert.deepEqual(world.findSecrets(preview), []);

    writeFile(checkout.folder, "azimuth.yaml", config.replace("/list?", "/other?"));
    const { code, err } = await verb(checkout, "apply --dry-run", environment);
    assert.equal(code, 1);
    assert.match(
      err,
      /source list has `kept-on-servers`, but the revision in force has another address/,
    );
    writeFile(checkout.folder, "azimuth.yaml", config);
  });

  await t.test("no command prints a secret, on a server or from another machine", async () => {
    const { leaks, search } = createSearch(world);
    const [next, zone] = [voter.read("next.yaml"), zoneText(2)];
    for (const { folder } of [world.follower, checkout]) {
      writeFile(folder, "next.yaml", next.replace("capacity: 100", "capacity: 101"));
      for (const name of ["org", "shop"]) writeFile(folder, name, zone);
    }

    const places = [...servers.map((server) => [server, {}]), [checkout, environment]];
    const runAll = async ([place, variables]): Promise<void> => {
      for (const row of verbs.filter(({ name }) => !VERBS_LEFT_OUT.test(name))) {
        const has = (flag: string) => row.options.some(({ flags }) => flags.includes(flag));
        // The dry run of a change of steering starts a thread, and all of these verbs print the same review.
        const isCostly = has("--yes") && !/^(apply|rollback|resource set)$/.test(row.name);
        if (place === checkout && (isCostly || !has("--server"))) continue;

        for (const form of has("--json") && !isCostly ? [[], ["--json"]] : [[]]) {
          const { code, out, err } = await verb(place, [...listArguments(row), ...form], variables);
          search(row.name, out + err);
          if (code === 2 || code === 70) leaks.add(`${row.name} has not run: ${err}`);
        }
      }
    };
    await Promise.all(places.map(runAll));
    assert.deepEqual([...leaks], []);
  });

  await t.test("no route returns a secret, except those that SECURITY.md lists", async () => {
    const { leaks, search } = createSearch(world);
    // Changes come last, because they delete what the others are to show.
    const rows = everyRoute
      .filter(({ id }) => !ROUTES_LEFT_OUT.has(id))
      .toSorted((a, b) => Number(a.method !== "GET") - Number(b.method !== "GET"));

    for (const row of rows) {
      for (const server of servers) {
        for (const path of listPaths(row)) {
          const body = row.body === null ? undefined : {};
          const query = QUERIES[row.id] ?? "";
          const reply = await request(server, tokens.admin, row.method, path + query, body);
          search(row.id, reply.text + reply.headers);
          assert.notEqual(reply.status, 500, `${row.id}: ${reply.text}`);
          if (row.method === "GET" && path === row.path && server === voter)
            assert.notEqual(reply.status, 400, `add a query for ${row.id}: ${reply.text}`);
        }
      }
    }
    assert.deepEqual([...leaks], ["powerdns.getTsigKey: key by API"]);

    // `apply` needs the exact file, to put the secrets back.
    const read = async (path: string) =>
      JSON.parse((await request(voter, tokens.admin, "GET", `/api/v1/revisions/${path}`)).text);
    const { digest } = (await read("3")).files.find(({ path }) => path === "azimuth.yaml");
    const config = Buffer.from((await read(`files/${digest}`)).data, "base64").toString();
    assert.deepEqual(world.findSecrets(config).sort(), ["inline secret", "source query"]);
  });

  await t.test("no log contains a secret", () => {
    for (const server of servers) {
      const logs = globSync(["*.log", "audit*", "transitions*"], { cwd: server.state });
      assert.ok(logs.length >= 2, logs.join());
      for (const log of logs)
        assert.deepEqual(world.findSecrets(server.read(`state/${log}`)), [], log);
    }
  });
});
