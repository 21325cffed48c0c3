// SPDX-License-Identifier: Apache-2.0
/** Tries every route with every kind of caller, on a voter and a follower, and each row of the table in SECURITY.md. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { globSync, readFileSync, rmSync, statSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Client, credentials, Metadata, status } from "@grpc/grpc-js";
import { parse, stringify } from "yaml";
import { buildProtoFile } from "../../../src/app/api/grpc/proto.ts";
import type { RouteRow } from "../../../src/runtime/http/route.ts";
import { createGuarded, type Guarded, writeFile } from "../../support/cluster/guarded.ts";
import { until, zoneText } from "../../support/daemon.ts";
import { everyRoute, listPaths } from "../../support/every-route.ts";

type Caller = keyof Guarded["tokens"] | "nobody";

/** The roles of the routes that each caller may use. */
const ROLES: Readonly<Record<Caller, readonly string[]>> = {
  nobody: [],
  verdicts: ["verdicts"],
  read: ["read"],
  report: ["read", "report"],
  operate: ["verdicts", "read", "report", "operate"],
  admin: ["verdicts", "read", "report", "operate", "admin"],
  customer: ["read", "operate"],
  customerAdmin: ["read", "operate"],
};

/** The paths that a token with rights may use. A route outside them must not be opened to such tokens by mistake. */
const OF_CUSTOMERS =
  /^\/api\/(docs|v1|v1\/(caller|troubles|dnssec|zone-search|(zones|acme|sessions|servers)(\/.*)?))$/;

const isCustomer = (caller: Caller): boolean => caller.startsWith("customer");

/** The zone in each path is not the customer's. */
function isAllowed(
  caller: Caller,
  { role, path, openAs }: Pick<RouteRow, "role" | "path" | "openAs">,
): boolean {
  if (caller === "nobody") return openAs === "sign-in";
  if (!ROLES[caller].includes(role)) return false;
  return !isCustomer(caller) || (OF_CUSTOMERS.test(path) && !/\/zones\/:/.test(path));
}

const callers = Object.keys(ROLES) as Caller[];

test("all but four routes that change something need the operate or admin role", () => {
  const weaker = everyRoute.filter(
    ({ method, role }) => method !== "GET" && role !== "operate" && role !== "admin",
  );
  assert.deepEqual(weaker.map(({ id }) => id).sort(), [
    "endSession",
    "reportLatencies",
    "sendVerdicts",
    "signInByLink",
  ]);
});

async function sweepRest({ servers, tokens, request, findSecrets }: Guarded): Promise<void> {
  const wrong: string[] = [];
  for (const row of everyRoute) {
    for (const caller of callers) {
      // An unknown parameter keeps an allowed change from being made. The PowerDNS API ignores it, but needs a body.
      const isHarmful = row.method !== "GET" && isAllowed(caller, row);
      if (isHarmful && row.service === "powerdns") continue;
      const path = listPaths(row).at(-1) + (isHarmful ? "?unknown=1" : "");

      for (const server of servers) {
        const body = row.body === null ? undefined : {};
        const reply = await request(server, tokens[caller] ?? "", row.method, path, body);
        // The PowerDNS API says of another customer's zone that it does not exist.
        const isDenied =
          isCustomer(caller) && /^404 .*There is no zone/.test(`${reply.status} ${reply.text}`);
        const isRefused = isDenied || reply.status === (caller === "nobody" ? 401 : 403);

        const what = `${caller} on ${server.name}: ${row.method} ${path}: ${reply.status} ${reply.text.slice(0, 99)}`;
        if (!isAllowed(caller, row) && !isRefused) wrong.push(what);
        // The handlers of some routes refuse more, such as TSIG keys for a customer.
        if (isAllowed(caller, row) && isRefused && row.service !== "powerdns") wrong.push(what);
        if (caller !== "admin" && findSecrets(reply.text).length > 0) wrong.push(`secret: ${what}`);
        if (isCustomer(caller) && !isRefused && /example\.org/.test(reply.text))
          wrong.push(`zone: ${what}`);
      }
    }
  }
  assert.equal(wrong.join("\n"), "");
}

async function sweepGrpc({ servers, tokens }: Guarded): Promise<void> {
  const wrong: string[] = [];
  for (const server of servers) {
    const client = new Client(server.api, credentials.createInsecure());
    const call = (method: string, token = "") =>
      new Promise<number>((resolve) => {
        const metadata = new Metadata();
        if (token !== "") metadata.set("authorization", `Bearer ${token}`);
        const same = (octets: Buffer) => octets;
        const path = `/azimuth.v1.Azimuth/${method}`;
        client.makeUnaryRequest(path, same, same, Buffer.alloc(0), metadata, (error) =>
          resolve(error?.code ?? status.OK),
        );
      });

    for (const { name, row } of buildProtoFile().methods) {
      // An empty message names no zone, so only the role and the kind of route count.
      const route = { ...row, path: row.path.replace("/zones/:", "/zones/") };
      for (const caller of callers) {
        const mayCall = isAllowed(caller, route);
        if (mayCall && (row.method !== "GET" || isCustomer(caller))) continue;

        const code = await call(name, tokens[caller]);
        const isRefused = code === status.UNAUTHENTICATED || code === status.PERMISSION_DENIED;
        if (isRefused === mayCall) wrong.push(`${caller} on ${server.name}: ${name}: ${code}`);
      }
    }
    client.close();
  }
  assert.equal(wrong.join("\n"), "");
}

/** Requests by what the table calls them. */
const ACTS = {
  verdict: ["POST", "/api/v1/verdicts/pushed", { verdicts: [{ subject: "web/a", state: "up" }] }],
  records: ["GET", "/api/v1/zones/example.org/records"],
  steering: ["GET", "/api/v1/resources"],
  measurement: ["GET", "/api/v1/latencies/targets?policy=web&client=192.0.2.1"],
  drain: ["POST", "/api/v1/forced/undrain?subject=fra"],
  change: [
    "PUT",
    "/api/v1/zones/example.org/records/b.example.org/A",
    { ttl: 60, data: ["192.0.2.2"] },
  ],
  audit: ["GET", "/api/v1/audit"],
  diff: ["GET", "/api/v1/revisions/3/diff"],
  export: ["POST", "/api/v1/export"],
  tokens: ["GET", "/api/v1/tokens"],
  ownRecords: ["GET", "/api/v1/zones/shop.example/records"],
  ownChange: [
    "PUT",
    "/api/v1/zones/shop.example/records/b.shop.example/A",
    { ttl: 60, data: ["192.0.2.2"] },
  ],
} as const;

const READING = ["records", "steering", "ownRecords"];
const OPERATING = [...READING, "verdict", "measurement", "drain", "change", "audit", "ownChange"];

async function assertActs(world: Guarded, caller: Caller, allowed: readonly string[]) {
  for (const [name, [method, path, body]] of Object.entries(ACTS)) {
    const reply = await world.request(world.voter, world.tokens[caller], method, path, body);
    if (allowed.includes(name)) assert.ok(reply.status < 300, `${name}: ${reply.text}`);
    else assert.equal(reply.status, 403, name);
  }
}

/** Sends files as a revision of their own, past the checks of the command. */
async function sendRevision(world: Guarded, files: Record<string, string>, path = "") {
  const send = (...args) => world.request(world.voter, world.tokens.admin, ...args);
  const rows = [];
  for (const [name, text] of Object.entries(files)) {
    const [digest, data] = [hash("sha256", text), Buffer.from(text).toString("base64")];
    await send("PUT", `/api/v1/revisions/files/${digest}`, { size: text.length, offset: 0, data });
    rows.push({ path: name, digest });
  }
  return send("POST", `/api/v1/revisions${path}`, {
    files: rows,
    ...(path === "" && { force: true }),
  });
}

/** Checks that a revision cannot reveal key files or other secrets through the files it names. */
async function tryRevisions(world: Guarded): Promise<void> {
  const { voter, servers, findSecrets } = world;
  const config = voter.read("next.yaml");
  const withInclude = (file: string) => ({
    "azimuth.yaml": config,
    org: zoneText(1, "a A 192.0.2.1"),
    shop: zoneText(9, `$INCLUDE ${file} shop.example.`),
  });
  const readStatus = async (server) =>
    (await world.request(server, world.tokens.read, "GET", "/api/v1/status")).text;

  const keyFiles = [join(voter.state, "identity/signing.secret"), join(voter.folder, "keys/tsig")];
  for (const file of [...keyFiles, `/proc/self/root${keyFiles[0]}`]) {
    const { text } = await sendRevision(world, withInclude(file), "/preview");
    assert.match(
      text,
      /will reject shop\.example\.: it is a key file, a token file or a part of the state folder/,
    );
  }

  const ofConfig = await sendRevision(world, withInclude("./azimuth.yaml"), "/preview");
  assert.match(ofConfig.text, /will reject shop\.example\.: it is the configuration/);

  // Any other file of the server is read, as in 0.5.0, but not quoted.
  const own = join(voter.folder, "own.inc");
  writeFile(
    voter.folder,
    "own.inc",
    `own A 192.0.2.8\n${world.secrets.get("consul")}.invalid. A 192.0.2.9\n`,
  );
  const preview = await sendRevision(world, withInclude(own), "/preview");
  assert.match(preview.text, /own\.inc:2.*ZONE_OUTSIDE the text is not shown/);
  assert.equal((await sendRevision(world, withInclude(own))).status, 200);
  await until("it is served", async () => (await voter.ask("own.shop.example"))[0] === "192.0.2.8");

  // A forced revision is refused by each server for itself, by whichever way it names the file.
  const sections = parse(config);
  sections.zones["a.example"] = { file: "../../identity/server.key" };
  sections.zones["b.example"] = { file: "keys/probe-token" };
  await sendRevision(world, {
    ...withInclude("../../identity/server.key"),
    "azimuth.yaml": stringify(sections),
  });
  for (const server of servers) {
    await until("three zones are refused", async () => {
      const { text } = await world.request(server, world.tokens.read, "GET", "/api/v1/zones");
      return (
        JSON.parse(text).filter((zone) => /it is a key file/.test(JSON.stringify(zone))).length ===
        3
      );
    });
  }

  // A probe would send the signing secret to any endpoint.
  const sending = {
    ...withInclude(own),
    "azimuth.yaml": config.replace("keys/probe-token", "state/identity/signing.secret"),
  };
  const refusal = /cannot use a secret file of the section node/;
  assert.match((await sendRevision(world, sending, "/preview")).text, refusal);
  await sendRevision(world, sending);
  await until("the voter refuses it", async () => refusal.test(await readStatus(voter)));

  for (const path of ["../x", "/x", "a//b"]) {
    for (const route of ["", "/preview"])
      assert.equal(
        (await sendRevision(world, { "azimuth.yaml": config, [path]: "x" }, route)).status,
        400,
      );
  }
  assert.equal((await sendRevision(world, { org: "x" })).status, 400);

  // A key file that comes with a revision is in no diff.
  await sendRevision(world, { ...withInclude(own), "keys/tsig": voter.read("keys/tsig") });
  const diff = await world.request(
    voter,
    world.tokens.admin,
    "GET",
    "/api/v1/revisions/latest/diff",
  );
  assert.match(diff.text, /keys\/tsig/);

  const outputs = [preview.text, diff.text, ...servers.map(world.readLog), await readStatus(voter)];
  assert.deepEqual(findSecrets(outputs.join()), []);
  assert.deepEqual(
    findSecrets(world.echo.requests.join()).filter((place) => place.includes("signing")),
    [],
  );
  const base = (await world.run(voter, "revision")).trim();
  await world.run(voter, `apply next.yaml --yes --force --base ${base}`);
}

async function tryPullRequest(world: Guarded): Promise<void> {
  const { checkout, environment, verb, findSecrets } = world;
  await world.run(checkout, "export . --checkout --force", environment);
  const config = readFileSync(join(checkout.folder, "azimuth.yaml"), "utf8");
  const zone = parse(config).zones["shop.example"].file;

  const tryCommands = async (): Promise<void> => {
    for (const line of ["check", "apply --markdown", "apply --yes"]) {
      const { code, out, err } = await verb(checkout, line, environment);
      assert.equal(code, 1, line);
      assert.match(out + err, /a token file|outside the checkout/);
      assert.deepEqual(findSecrets(out + err), []);
    }
  };
  writeFile(checkout.folder, zone, zoneText(2, "$INCLUDE ../ci.token example.net."));
  await tryCommands();

  writeFile(checkout.folder, "azimuth.yaml", config.replace(/^# azimuth checkout.*\n/m, ""));
  rmSync(join(checkout.folder, zone));
  symlinkSync(join(world.voter.folder, "keys/tsig"), join(checkout.folder, zone));
  await tryCommands();
}

const listKeys = ({ state }): string[] =>
  globSync(["identity/*.{key,secret}", "dnssec/*/*"], { cwd: state })
    .map((path) => path.replace(/^dnssec.*/, "dnssec"))
    .sort();

/** By the first cell of each row of the table. */
const ROWS: Readonly<Record<string, (world: Guarded) => Promise<void>>> = {
  "Role `verdicts`": (world) => assertActs(world, "verdicts", ["verdict"]),
  "Role `read`": (world) => assertActs(world, "read", READING),
  "Role `report`": (world) => assertActs(world, "report", [...READING, "measurement"]),
  "Role `operate`": (world) => assertActs(world, "operate", OPERATING),
  "Role `admin`": async (world) => {
    await assertActs(world, "admin", Object.keys(ACTS));
    await tryRevisions(world);
  },
  "A token with rights": (world) => assertActs(world, "customerAdmin", ["ownRecords", "ownChange"]),
  "The author of a pull request": tryPullRequest,

  "A follower": async ({ follower, verb, findSecrets }) => {
    assert.deepEqual(listKeys(follower), ["identity/server.key"]);
    const held = findSecrets(follower.read("state/cluster/config/azimuth.yaml"));
    assert.deepEqual(held.sort(), ["inline secret", "source query"]);

    for (const line of [
      "record set example.org c A 192.0.2.3",
      "token add own --role admin",
      "rollback 2 --yes",
    ])
      assert.match((await verb(follower, line)).err, /follow/, line);
  },

  "A voter": async ({ voter, follower, run }) => {
    const keys = ["dnssec", "identity/ca.key", "identity/server.key", "identity/signing.secret"];
    assert.deepEqual([...new Set(listKeys(voter))], keys);

    await run(voter, "record set example.org c A 192.0.2.3");
    await until(
      "the follower serves it",
      async () => (await follower.ask("c.example.org")).length > 0,
    );
  },

  "A local user": async ({ voter, request, run }) => {
    for (const path of [voter.state, join(voter.state, "control.sock")])
      assert.equal(statSync(path).mode & 0o077, 0, path);

    const { node } = parse(voter.read("azimuth.yaml"));
    const expected = { none: [401, 401, 401], read: [200, 403, 403], operate: [200, 200, 403] };
    for (const [role, statuses] of Object.entries(expected)) {
      const apiAccess = { loopbackRole: role };
      writeFile(voter.folder, "azimuth.yaml", stringify({ node: { ...node, apiAccess } }));
      await run(voter, "reload");

      const replies = [];
      for (const act of [ACTS.records, ACTS.change, ACTS.tokens])
        replies.push(await request(voter, "", ...act));
      assert.deepEqual(
        replies.map((reply) => reply.status),
        statuses,
        role,
      );
    }
  },
};

test("each caller gets what SECURITY.md says, and no more", async (t) => {
  const world = await createGuarded(t);
  await t.test("every route refuses each caller that lacks its role or zone", () =>
    sweepRest(world),
  );
  await t.test("every gRPC method refuses each caller that lacks its role or zone", () =>
    sweepGrpc(world),
  );

  const page = readFileSync(join(import.meta.dirname, "../../../SECURITY.md"), "utf8");
  const [, ...rows] = Array.from(page.matchAll(/^\| (.+?) \|/gm), ([, who]) => who!);
  assert.deepEqual(rows, Object.keys(ROWS));
  for (const who of rows) await t.test(who, () => ROWS[who]!(world));
});
