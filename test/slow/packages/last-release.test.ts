// SPDX-License-Identifier: Apache-2.0
/**
 * The last release and this program run the same scripts on the same configurations, each with its own command
 * line. Exit codes, questions, JSON and answers are the same, except for the wrong results that are listed here.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import { recordToText } from "../../../src/dns/protocol/text.ts";
import { makeSelfSigned } from "../../../src/runtime/net/self-signed.ts";
import { createSite, httpRequest, type Site, until } from "../../support/daemon.ts";
import { ask, askUdp } from "../../support/daemon-client.ts";
import { skipUnlessLong } from "../../support/long.ts";
import {
  earlierProgram,
  LAST_COMMIT,
  LAST_RELEASE,
  lacksCommit,
  loadEarlierCommandLine,
  startEarlier,
} from "../../support/packages/earlier-version.ts";
import {
  CLIENTS,
  listScripts,
  type Script,
  WORLD_MAP,
} from "../../support/packages/release-scripts.ts";
import { freePort } from "../../support/ports.ts";
import { commandLine, LAUNCHER } from "../../support/program.ts";
import { runVerbAt } from "../../support/verbs.ts";
import { startAliasResolver } from "../../support/zones/alias-resolver.ts";

/** Both whole results, or a pattern for their only difference. */
type Correction = { why: string } & ({ wrong: unknown; right: unknown } | { difference: RegExp });

/** By script and line. Only a result that was wrong may be listed: any other difference breaks somebody. */
const CORRECTED: Readonly<Record<string, Correction>> = {
  "a single server: check azimuth.yaml": {
    why: "a pool without IPv6 gives no AAAA of the next pool, so there is nothing to warn of",
    difference:
      /^.*\.findings was 5, and is 4\n.*\.faults was \[(.*),\{[^{]*"STEER_FAMILY"[^{]*\}\], and is \[\1\]$/,
  },
  "a single server: undo --yes": {
    why: "a removed zone of any size comes back, so its records are not listed",
    difference:
      /^.*\.restores was \[("add zone .*?\}"),"set .*\], and is \[\1,"restore all its records"\]$/,
  },
  "a single server: record set a.test path TXT C:\\temp": {
    why: "the backslash was dropped",
    difference: /^.*\.code was 0, and is 1\n.*\.json was .*, and is \[\]$/,
  },
  'a single server: PUT /zones/a.test/records/mx.a.test/MX {"data":["10 mail"]}': {
    why: "the target became a top-level domain",
    difference:
      /^.*\.status was 200, and is 400(\n.*\.(zone|serial|warnings) was .*, and is undefined){3}$/,
  },
  "a single server: dig path.a.test TXT": {
    why: "the backslash was dropped",
    wrong: '0 path.a.test. 3600 IN TXT "C:temp" undefined',
    right: "3  undefined",
  },
  "a single server: dig mx.a.test MX": {
    why: "the target became a top-level domain",
    wrong: "0 mx.a.test. 3600 IN MX 10 mail. undefined",
    right: "3  undefined",
  },
};

/** Fields that differ between two runs of the same program. Only their types are compared. */
const VOLATILE = [
  // Times, and what is drawn by chance.
  /\.(at|atMs|since|\w+(At|AtMs|Since)|sinceMs|untilMs|request)$/,
  // They depend on the order in which the server has done its own work.
  /\.(epoch|planRow|term|servedSerial|change)$|^undo .*\.id$/,
  // A server reports only now and then, and its store contains times.
  /^fleet: .*\.(report|store\.\w+)$/,
];

/** Fields that the release has sent, but not documented. */
const UNDOCUMENTED = /\.isUpgraded$/;

interface Server {
  readonly site: Site;
  readonly address: BoundAddress;
  readonly load: typeof commandLine;
}

test(`this program behaves like ${LAST_RELEASE}`, { skip: lacksCommit(LAST_COMMIT) }, async (t) => {
  const resolver = await startAliasResolver(t, { "edge.cdn.test.": ["127.0.0.1"] });
  const shared = createSite(t, {});
  shared.write("world.mmdb", WORLD_MAP);
  const scripts = listScripts(await startWeb(t), shared.path("world.mmdb"));

  const titles = scripts.flatMap(({ name, lines }) => lines.map((line) => `${name}: ${line}`));
  for (const title of Object.keys(CORRECTED)) assert.ok(titles.includes(title), title);

  for (const script of scripts) {
    await t.test(script.name, { skip: script.isCluster && skipUnlessLong }, async (t) => {
      const [released, present] = await Promise.all(
        [earlierProgram(LAST_COMMIT), LAUNCHER].map((launcher) =>
          startServer(t, script, launcher, resolver.address),
        ),
      );
      const differences: string[] = [];
      for (const line of script.lines)
        differences.push(...(await compareLine(script, line, released!, present!)));
      assert.deepEqual(differences, []);
    });
  }
});

async function compareLine(
  { name }: Script,
  line: string,
  released: Server,
  present: Server,
): Promise<string[]> {
  const [before, after] = await Promise.all([runLine(released, line), runLine(present, line)]);
  const corrected = CORRECTED[`${name}: ${line}`];
  const differences = listDifferences(before, after, `${line}: `).take(20).toArray();
  if (corrected === undefined) return differences;

  if ("difference" in corrected) {
    assert.match(differences.join("\n"), corrected.difference);
    return [];
  }

  assert.deepEqual(before, corrected.wrong, `${line}: ${corrected.why}`);
  // Answers may follow a moment after the command that changes them.
  if (line.startsWith("count"))
    await until(line, async () => (await runLine(present, line)) === corrected.right);
  else assert.deepEqual(after, corrected.right, line);
  return [];
}

/** A new field is no difference, since it breaks no script. */
function* listDifferences(before: unknown, after: unknown, path: string): Generator<string> {
  if (isDeepStrictEqual(before, after) || UNDOCUMENTED.test(path)) return;
  if (VOLATILE.some((pattern) => pattern.test(path)) && typeof before === typeof after) return;

  const countItems = (value: object) => (Array.isArray(value) ? value.length : null);
  if (
    before instanceof Object &&
    after instanceof Object &&
    countItems(before) === countItems(after)
  ) {
    for (const [key, value] of Object.entries(before))
      yield* listDifferences(value, Reflect.get(after, key), `${path}.${key}`);
  } else yield `${path} was ${JSON.stringify(before)}, and is ${JSON.stringify(after)}`;
}

/** Runs one line of a script (a query, an API request or a command) and returns its result. */
async function runLine(server: Server, line: string): Promise<unknown> {
  const { site, address, load } = server;
  const [verb = "", ...words] = line.split(" ");
  const [first = "", rest] = [words[0], words.slice(1).join(" ")];

  switch (verb) {
    case "await":
      return until(line, async () => JSON.stringify(await runLine(server, rest)).includes(first));
    case "clients":
      return askAllClients(address, words);
    case "dig":
      return describeAnswer(address, first, rest);
    case "count":
      return (await ask(address, first, rest)).length;
    case "terminal": {
      const questions: string[] = [];
      const refuse = async (question: string) => (questions.push(question) ? "no" : "");
      const { code } = await runVerbAt(site, { ask: refuse, errIsTerminal: true }, words, load);
      return { code, questions: questions.length };
    }
    case "GET":
    case "PUT":
    case "POST":
    case "DELETE": {
      const body = rest === "" ? undefined : JSON.parse(rest);
      const { status, text } = await httpRequest(
        `http://localhost/api/v1${first}`,
        verb,
        site.socket,
        body,
      );
      return { status, json: parseOutput(site, text) };
    }
    default: {
      const { code, out, err } = await runVerbAt(site, {}, [verb, ...words, "--json"], load);
      assert.equal(code === 2, verb === "no-such-command", `the script is wrong: ${line}: ${err}`);
      return { code, json: parseOutput(site, out) };
    }
  }
}

/** A command may print several documents. */
function parseOutput({ folder }: Site, text: string): unknown[] {
  const portable = text.replaceAll(folder, "").replaceAll(/(?<=127\.0\.0\.1):\d+/g, "");
  return portable
    .split(/^(?=[[{])/m)
    .filter(Boolean)
    .map((document) => JSON.parse(document));
}

async function describeAnswer(
  address: BoundAddress,
  name: string,
  type: string,
  ecs?: string,
): Promise<string> {
  const { rcode, answers, edns } = (await askUdp(address, { name, type, ...(ecs && { ecs }) }))
    .message;
  // They have the scope for which resolvers keep the answer.
  const options = edns?.options.map(({ data }) => Buffer.from(data).toString("hex"));
  return `${rcode} ${answers.map((record) => recordToText(record)).sort()} ${options}`;
}

async function askAllClients(address: BoundAddress, labels: readonly string[]) {
  const answers: Record<string, string> = {};
  for (const label of labels) {
    for (const [i, client] of CLIENTS.entries()) {
      const type = i % 3 === 2 ? "AAAA" : "A";
      answers[`${label} ${client}`] = await describeAnswer(
        address,
        `${label}.a.test`,
        type,
        client,
      );
    }
    assert.match(answers[`${label} ${CLIENTS[0]}`]!, /\sIN\s/, `${label} has records`);
  }
  return answers;
}

async function startServer(
  t: TestContext,
  { sections, files, isCluster }: Script,
  launcher: string,
  resolver: string,
): Promise<Server> {
  const servers = { test: `127.0.0.1:${await freePort()}` };
  const cluster = { servers, certificate: "test.pem", key: "test.key", ca: "test.pem" };
  const common = { resolvers: [resolver], keepPriorities: true };
  const node = { ...sections.node, ...common, ...(isCluster && { cluster }) };
  const site = createSite(t, { ...sections, node });
  const { certificate, key } = makeSelfSigned(["test"]);
  for (const [name, content] of Object.entries({
    ...files,
    "test.pem": certificate,
    "test.key": key,
  }))
    site.write(name, content);

  const load = launcher === LAUNCHER ? commandLine : () => loadEarlierCommandLine(LAST_COMMIT);
  return { site, address: await startEarlier(launcher, site), load };
}

async function startWeb(t: TestContext): Promise<number> {
  const web = createServer(({ url, headers }, reply) => {
    reply.writeHead(url === "/" && headers.host?.startsWith("www.a.test") ? 200 : 503).end();
  });
  t.after(() => web.close().closeAllConnections());
  await once(web.listen(0, "127.0.0.1"), "listening");
  return (web.address() as AddressInfo).port;
}
