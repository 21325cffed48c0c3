// SPDX-License-Identifier: Apache-2.0
/**
 * A voter and a follower with a secret in every place that can hold one, and a token for each kind of caller.
 * All that they call is one local server, which fails each request and echoes it with its credentials.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { globSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import type { TestContext } from "node:test";
import { parse, stringify } from "yaml";
import { until, zoneText } from "../daemon.ts";
import { runVerbAt } from "../verbs.ts";
import { createNewcomer, type Newcomer } from "./newcomers.ts";

export type Guarded = Awaited<ReturnType<typeof createGuarded>>;

export const CALLERS = {
  verdicts: "--role verdicts",
  read: "--role read",
  report: "--role report",
  operate: "--role operate",
  admin: "--role admin",
  customer: "--role operate --zones shop.example",
  customerAdmin: "--role admin --zones shop.example",
} as const;

export function writeFile(folder: string, name: string, text: string): void {
  mkdirSync(dirname(join(folder, name)), { recursive: true });
  writeFileSync(join(folder, name), text);
}

async function startEcho(t: TestContext) {
  const requests: string[] = [];
  const server = createServer((request, reply) => {
    const echo = `${request.url} ${JSON.stringify(request.headers)}`;
    requests.push(echo);
    request.resume();
    reply.writeHead(500).end(echo);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  t.after(() => server.close().closeAllConnections());

  const { port } = server.address();
  return { port, url: `http://127.0.0.1:${port}`, requests };
}

/** Builds a voter and a follower with a distinct secret in every place that can hold one. */
export async function createGuarded(t: TestContext) {
  const echo = await startEcho(t);
  const [voter, follower] = await Promise.all(
    ["ns1", "edge"].map((name) => createNewcomer(t, name)),
  );
  const servers = [voter, follower];

  /** By the place in which each is. */
  const secrets = new Map<string, string>();
  const plant = (place: string, encoding: "hex" | "base64" = "hex", size = 16): string => {
    if (!secrets.has(place)) secrets.set(place, randomBytes(size).toString(encoding));
    return secrets.get(place)!;
  };
  const plantFile = (name: string, text = plant(name)): string => {
    for (const { folder } of servers) writeFile(folder, `keys/${name}`, `${text}\n`);
    return `keys/${name}`;
  };

  const verb = (at: { folder: string }, line: string | string[], environment = {}) =>
    runVerbAt(at, { environment }, typeof line === "string" ? line.split(" ") : line);
  const run = async (at: { folder: string }, line: string, environment = {}): Promise<string> => {
    const { code, out, err } = await verb(at, line, environment);
    assert.equal(code, 0, `${line}: ${out}${err}`);
    return out.trim();
  };

  await voter.run(`init --cluster ${voter.options}`);
  secrets.set("invitation", await run(voter, "invite follower -q"));
  await follower.run(`join ${voter.address} ${secrets.get("invitation")} ${follower.options}`);

  // Section `node`, which takes a restart.
  for (const server of servers) {
    const { node } = parse(server.read("azimuth.yaml"));
    const cookies =
      server === voter
        ? { secrets: [plant("cookies.secrets")] }
        : { secretFile: plantFile("cookies") };
    const apiAccess = {
      loopbackRole: "none",
      tokens: { written: { role: "read", file: plantFile("api-token") } },
      publicUrl: `http://${server.api}/`,
      oidc: {
        issuer: echo.url,
        clientId: "a",
        secretFile: plantFile("oidc"),
        groups: { a: "read" },
      },
    };
    const webhook = {
      url: `${echo.url}/hook/${plant("webhook path")}?key=${plant("webhook query")}`,
      secretFile: plantFile("webhook", plant("webhook", "base64", 24)),
    };
    const database = {
      file: "state/feed.csv",
      url: `${echo.url}/feed?key=${plant("database query")}&secret={secret}`,
      secretFile: plantFile("database"),
    };
    const more = {
      log: { level: "debug" },
      cookies,
      apiAccess,
      webhooks: { hook: webhook },
      otlp: {
        url: `${echo.url}/${plant("otlp path")}`,
        tokenFile: plantFile("otlp"),
        intervalSecs: 1,
      },
      databases: { feed: database },
    };
    writeFile(server.folder, "azimuth.yaml", stringify({ node: { ...node, ...more } }));
    await server.run("upgrade");
  }

  const kubeconfig = {
    "current-context": "a",
    contexts: [{ name: "a", context: { cluster: "a", user: "a" } }],
    clusters: [{ name: "a", cluster: { server: echo.url } }],
    users: [{ name: "a", user: { token: plant("kubeconfig") } }],
  };
  const createSections = (secret: string) => ({
    allowAddresses: ["127.0.0.0/8"],
    pops: { fra: { latitude: 50, longitude: 8 } },
    probes: {
      web: {
        kind: "http",
        port: echo.port,
        tokenFile: plantFile("probe-token"),
        headerFiles: { "X-Key": plantFile("probe-header") },
      },
      pushed: { kind: "push" },
      // A slip of the operator: the path of a secret instead of that of the verdicts.
      filed: { kind: "file", file: plantFile("verdicts", `password: ${plant("verdicts")}`) },
    },
    loads: { agent: { port: echo.port, load: "requests", tokenFile: plantFile("load-token") } },
    sources: {
      list: {
        pop: "fra",
        url: {
          address: `${echo.url}/list?token=${plant("source query")}`,
          tokenFile: plantFile("source"),
        },
      },
      consul: {
        pop: "fra",
        consul: { address: echo.url, service: "a", tokenFile: plantFile("consul") },
      },
      pods: {
        pop: "fra",
        kubernetes: { service: "a", kubeconfig: plantFile("kubeconfig", stringify(kubeconfig)) },
      },
    },
    pools: {
      web: {
        probes: ["web", "pushed", "filed"],
        load: "agent",
        endpoints: { a: { pop: "fra", v4: "127.0.0.1", capacity: 100 } },
      },
      found: { discover: ["list", "consul", "pods"] },
    },
    policies: { web: { pool: "web" }, found: { pool: "found" } },
    keys: {
      inline: { secret: plant(secret, "base64", 32) },
      filed: { secretFile: plantFile("tsig", plant("tsig", "base64", 32)) },
    },
    zones: {
      "example.org": {
        file: "org",
        dnssec: "on",
        allowUpdate: [{ key: "inline" }, { key: "filed" }],
        steer: { www: "web" },
      },
      "shop.example": { file: "shop", steer: { found: "found" } },
    },
  });

  // The second revision replaces a secret, so a diff has the old one and the new one.
  for (const name of ["org", "shop"]) writeFile(voter.folder, name, zoneText(1, "a A 192.0.2.1"));
  for (const secret of ["former inline secret", "inline secret"]) {
    writeFile(voter.folder, "next.yaml", stringify(createSections(secret)));
    await run(voter, "apply next.yaml --yes --force");
  }

  const tokens = {} as Record<keyof typeof CALLERS, string>;
  for (const [name, options] of Object.entries(CALLERS)) {
    tokens[name] = await run(voter, `token add ${name} ${options}`);
    secrets.set(`token ${name}`, tokens[name]);
  }

  const request = async (
    at: Newcomer,
    token: string,
    method: string,
    path: string,
    body?: object,
  ) => {
    const headers = {
      ...(token !== "" && { authorization: `Bearer ${token}` }),
      ...(body && { "content-type": "application/json" }),
    };
    const options = { method, headers, body: body && JSON.stringify(body), redirect: "manual" };
    const reply = await fetch(`http://${at.api}${path}`, options);
    return {
      status: reply.status,
      text: await reply.text(),
      headers: JSON.stringify([...reply.headers]),
    };
  };
  await until("the follower knows the tokens", async () => {
    return (await request(follower, tokens.customerAdmin, "GET", "/api/v1/caller")).status === 200;
  });

  const apiKey = { name: "made", algorithm: "hmac-sha256", key: plant("key by API", "base64", 32) };
  const made = await request(
    voter,
    tokens.admin,
    "POST",
    "/api/v1/servers/localhost/tsigkeys",
    apiKey,
  );
  assert.equal(made.status, 201, made.text);

  // The secrets that the servers have made for themselves.
  await until(
    "the zone has keys",
    () => globSync("state/dnssec/*/*", { cwd: voter.folder }).length > 0,
  );
  for (const server of servers) {
    const files = globSync(["state/identity/*.{key,secret}", "state/api.key", "state/dnssec/*/*"], {
      cwd: server.folder,
    });
    for (const file of files) {
      const [secret] =
        /(?<=PrivateKey: |PRIVATE KEY-----\n.{48})\S+|^[\w+/=]{32,}$/m.exec(server.read(file)) ??
        [];
      if (secret) secrets.set(`${server.name} ${file}`, secret);
    }
  }

  /** A folder as CI has it, with the admin token beside it. */
  const checkout = { folder: join(voter.folder, "../ci/dns") };
  writeFile(checkout.folder, "../ci.token", tokens.admin);
  mkdirSync(checkout.folder, { recursive: true });
  const environment = { AZIMUTH_SERVER: `http://${voter.api}`, AZIMUTH_TOKEN_FILE: "../ci.token" };

  return {
    voter,
    follower,
    servers,
    echo,
    secrets,
    tokens,
    checkout,
    environment,
    verb,
    run,
    request,
    readLog: (server: Newcomer): string =>
      readFileSync(globSync(join(server.state, "*.log"))[0]!, "utf8"),
    /** The places of the secrets that are in a text. */
    findSecrets: (text: string): string[] =>
      [...secrets]
        .filter(([, secret]) =>
          [secret, encodeURIComponent(secret)].some((form) => text.includes(form.slice(-24))),
        )
        .map(([place]) => place),
  };
}
