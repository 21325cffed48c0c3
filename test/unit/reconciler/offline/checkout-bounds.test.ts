// SPDX-License-Identifier: Apache-2.0
/** A pull request names a file outside its checkout in every way that the formats have. */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { errorsOf } from "../../../../src/base/common/faults.ts";
import { collectSharedFiles } from "../../../../src/cluster/client.ts";
import { checkConfig } from "../../../../src/reconciler/offline/check-config.ts";
import { withCheckoutLine } from "../../../../src/state/config/checkout.ts";
import { createFolder } from "../../../support/control.ts";
import { zoneText } from "../../../support/daemon.ts";
import { runVerbAt } from "../../../support/verbs.ts";

const TOKEN = "azimuth_pl4nted0pl4nted0pl4nted0";
const ZONES = "zones: { example.org: { file: zone } }\n";
const withFeed = (feed: string) =>
  `maps: { world: { database: builtin, geofeeds: [${feed}] } }\n${ZONES}`;

interface Change {
  readonly config?: string;
  readonly files?: Readonly<Record<string, string | Uint8Array>>;
  /** By the path of the link. */
  readonly links?: Readonly<Record<string, string>>;
}

/** The folder `dns` is the checkout. Beside it are the token, a folder and a zone that are not its own. */
function createCheckout(t: TestContext, change: (top: string) => Change, isMarked = true) {
  const { folder: top, write } = createFolder(t);
  for (const name of ["ci.token", "dns/.git/config", `private/${TOKEN}.txt`])
    write(name, `${TOKEN}\n`);

  const { config = ZONES, files, links = {} } = change(top);
  const all = {
    "azimuth.yaml": isMarked ? withCheckoutLine(config) : config,
    zone: zoneText(1),
    ...files,
  };
  for (const [name, text] of Object.entries(all)) if (!(name in links)) write(`dns/${name}`, text);
  for (const [name, target] of Object.entries(links)) {
    mkdirSync(dirname(join(top, "dns", name)), { recursive: true });
    symlinkSync(target, join(top, "dns", name));
  }

  const folder = join(top, "dns");
  const run = (line: string, environment = {}) =>
    runVerbAt({ folder }, { environment }, line.split(" "));
  return { top, folder, config: join(folder, "azimuth.yaml"), run };
}

const including = (line: string): Change => ({ files: { zone: zoneText(1, line) } });

const ESCAPES: Readonly<Record<string, (top: string) => Change>> = {
  "a relative include": () => including("$INCLUDE ../ci.token example.net."),
  "an absolute include": (top) => including(`$include "${top}/ci.token"`),
  "an include with escapes": () => including("$INCLUDE \\046\\046/ci.token example.net."),
  "an include in brackets": () => including("$INCLUDE (\n../ci.token example.net. )"),
  "an include of valid records": () => including("$INCLUDE ../plain.example.zone"),
  "an include of .git": () => including("$INCLUDE .git/config example.net."),
  "an include in an include": () => ({
    files: { zone: zoneText(1, "$INCLUDE a/b"), "a/b": "$INCLUDE ../../ci.token x.\n" },
  }),
  "an include in UTF-16": () => ({
    files: { zone: Buffer.from(`\ufeff${zoneText(1, "$INCLUDE ../ci.token x.")}`, "utf16le") },
  }),
  "an include of a link": () => ({ ...including("$INCLUDE b x."), links: { b: "../ci.token" } }),
  "the parent of a linked folder": (top) => ({
    ...including(`$INCLUDE ${top}/dns/b/../ci.token x.`),
    links: { b: "../private" },
  }),
  "a zone file": () => ({ config: "zones: { example.org: { file: ../ci.token } }\n" }),
  "a zone file that is a link": () => ({ links: { zone: "../ci.token" } }),
  "a link in a zone folder": () => ({
    config: "zoneFolders: [z]\n",
    links: { "z/a": "../../ci.token" },
  }),
  "a zone folder": () => ({ config: "zoneFolders: [../private]\n" }),
  "a zone folder that is a link": () => ({
    config: "zoneFolders: [z]\n",
    links: { z: "../private" },
  }),
  "a glob": () => ({ config: 'zoneFolders: [{ glob: "{..,x}/private/*" }]\n' }),
  "a configuration that is a link": () => ({ links: { "azimuth.yaml": "../ci.token" } }),
};

for (const [way, change] of Object.entries(ESCAPES)) {
  test(`${way} outside a checkout is refused, and not quoted`, async (t) => {
    const { run, config } = createCheckout(t, change);
    const environment = { AZIMUTH_SERVER: "https://127.0.0.1:1" };
    const outputs = [
      await run("check azimuth.yaml", environment),
      await run("check azimuth.yaml --checkout --json"),
    ];

    for (const { code, out, err } of outputs) {
      assert.equal(code, 1);
      assert.match(out, /outside the checkout/);
      assert.doesNotMatch(out + err, /pl4nted/);
    }
    const shared = collectSharedFiles(config, { isCheckout: true, tokenFile: "" });
    assert.doesNotMatch(
      Buffer.concat(shared.files?.map(({ octets }) => octets) ?? []).toString(),
      /pl4nted/,
    );
  });
}

test("the line that marks a checkout also confines other commands", async (t) => {
  const { run } = createCheckout(t, ESCAPES["a relative include"]!);
  for (const line of ["check azimuth.yaml", "compile azimuth.yaml -o out"]) {
    const { out, err } = await run(line);
    assert.match(out + err, /outside the checkout/);
    assert.doesNotMatch(out + err, /pl4nted/);
  }
});

test("a checkout that poses as a single server gets no outside text either", async (t) => {
  const config = `node: { state: . }\n${ZONES}`;
  const { run } = createCheckout(
    t,
    () => ({ ...ESCAPES["a relative include"]!(""), config }),
    false,
  );

  const { out } = await run("check azimuth.yaml", { AZIMUTH_SERVER: "https://127.0.0.1:1" });
  assert.match(out, /ci\.token:1:1 .* the text is not shown/);
  assert.doesNotMatch(out, /pl4nted/);
  assert.match((await run("check azimuth.yaml")).out, /ci\.token:1:1 .* the text is not shown/);
});

test("the token file is not read even inside the checkout", async (t) => {
  const { run } = createCheckout(t, () => ({
    files: { zone: zoneText(1, "$INCLUDE ci.token x."), "ci.token": TOKEN },
  }));
  const { out } = await run("check azimuth.yaml", { AZIMUTH_TOKEN_FILE: "ci.token" });
  assert.match(out, /it is a key file, a token file/);
  assert.doesNotMatch(out, /pl4nted/);
});

test("lists, databases and secrets outside a checkout are left to the servers", async (t) => {
  const config = `maps: { world: { database: db, geofeeds: [feed], latency: ../ci.token, resolvers: ../ci.token } }
keys: { a: { secretFile: ../plain.example.zone } }
${ZONES}`;
  const checkout = createCheckout(t, () => ({
    config,
    links: { feed: "../ci.token", db: "../ci.token" },
  }));

  const report = await checkConfig(checkout.config, true);
  assert.deepEqual(errorsOf(report.faults), []);
  assert.deepEqual(
    report.leftToServers?.toSorted(),
    ["ci.token", "dns/db", "dns/feed", "plain.example.zone"].map((name) =>
      join(checkout.top, name),
    ),
  );
  assert.doesNotMatch(JSON.stringify(report), /pl4nted/);
  assert.deepEqual(
    collectSharedFiles(checkout.config).files.map(({ path }) => path),
    ["azimuth.yaml", "zone"],
  );
});

test("a strategy of a checkout is not run", async (t) => {
  const config = `node: { cluster: { servers: { a: "127.0.0.1:1" }, certificate: c, key: k, ca: c }, name: a, strategies: code }\n${ZONES}`;
  const change = (top: string) => ({
    config,
    files: {
      "code/a.mjs": `import { writeFileSync } from "node:fs"; writeFileSync("${top}/ran", "");`,
    },
  });
  const { top, run } = createCheckout(t, change, false);

  assert.equal((await run("check azimuth.yaml --checkout")).code, 0);
  await run("check azimuth.yaml", { AZIMUTH_SERVER: "https://127.0.0.1:1" });
  assert.equal(existsSync(join(top, "ran")), false);
  await run("check azimuth.yaml");
  assert.equal(existsSync(join(top, "ran")), true, "the operator's own are checked");
});

test("links and includes within a checkout work, also below a linked folder", async (t) => {
  const { top, folder } = createCheckout(t, () => ({
    files: { "a/zone": zoneText(1, "$INCLUDE b/../hosts"), hosts: "www A 192.0.2.1\n" },
    links: { zone: "a/zone" },
  }));
  symlinkSync(folder, join(top, "link"));

  const config = join(top, "link/azimuth.yaml");
  assert.deepEqual((await checkConfig(config, true)).faults, []);
  assert.equal(collectSharedFiles(config).files.length, 3);
});

test("on a server, apply follows the operator's links, but sends no key file", (t) => {
  const linked = createCheckout(t, () => ({ links: { zone: "../plain.example.zone" } }), false);
  assert.equal(collectSharedFiles(linked.config).files.length, 2);

  for (const feed of ["a.key", "state/identity/signing.secret"]) {
    const { config } = createCheckout(t, () => ({ files: { [feed]: TOKEN } }), false);
    writeFileSync(
      config,
      `node: { state: state }\nkeys: { a: { secretFile: a.key } }\n${withFeed(feed)}`,
    );
    assert.match(collectSharedFiles(config).error, /it is a key file/);
  }
});

test("`test` and `what-if` do not quote the token either", async (t) => {
  const environment = { AZIMUTH_SERVER: "https://127.0.0.1:1", AZIMUTH_TOKEN_FILE: "../ci.token" };
  const linked = createCheckout(t, () => ({ links: { "azimuth.tests.yaml": "../ci.token" } }));
  const posing = createCheckout(t, () => ({ links: { "new.yaml": "../ci.token" } }), false);

  for (const { out, err } of [
    await linked.run("test"),
    await posing.run("what-if new.yaml", environment),
  ]) {
    assert.match(err, /outside the checkout|a token file/);
    assert.doesNotMatch(out + err, /pl4nted/);
  }
});
