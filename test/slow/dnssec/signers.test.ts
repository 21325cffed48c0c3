// SPDX-License-Identifier: Apache-2.0
/** The private keys of real clusters: which servers get them, and which never do. */
import assert from "node:assert/strict";
import { createPrivateKey, randomBytes } from "node:crypto";
import { existsSync, globSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { type TestContext, test } from "node:test";
import { stringify } from "yaml";
import { Type } from "../../../src/dns/protocol/iana.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { changeFiles, isWhole } from "../../support/cluster.ts";
import { httpRequest, until, zoneText } from "../../support/daemon.ts";
import { askUdp, rdataOf } from "../../support/daemon-client.ts";
import { skipUnlessLong } from "../../support/long.ts";

const DAY_SECS = 86_400;
const SECRET = randomBytes(32).toString("base64");
const ZONE = { file: "zone", dnssec: "quick" };

/** Servers whose names begin with "ns" are signers. */
async function open(t: TestContext, names: string[], others: string[], more: object = {}) {
  const isSigner = (name: string): boolean => name.startsWith("ns");
  const lines = (name: string) => (isSigner(name) ? ["signing: { secretFile: secret }"] : []);
  const times = { validityDays: 120 / DAY_SECS, renewDays: 8 / DAY_SECS };
  const signing = { quick: { ...times, dnskeyTtlSecs: 10 } };
  const settings = { signing, zones: { "example.org": ZONE } };
  const world = await createRecordCluster(t, { names, more: lines, ...more }, others, settings);
  const { cluster } = world;
  const setSecret = (name: string, text: string): void =>
    writeFileSync(join(cluster.folder(name), "secret"), `${text}\n`);
  for (const name of [...names, ...others].filter(isSigner)) setSecret(name, SECRET);
  const files = (name: string, pattern: string): string[] =>
    globSync(join(stateFolder(cluster, name), pattern));
  const signatures = async (name: string, owner: string, type: string) => {
    const server = { host: "127.0.0.1", port: cluster.port(name) };
    const { message } = await askUdp(server, { name: owner, type, edns: { dnssecOk: true } });
    return rdataOf(message.answers.filter((one) => one.type === Type.RRSIG)).join();
  };
  return {
    ...world,
    /** The sections beside `node`. */
    shared: stringify(settings),
    setSecret,
    files,
    keysOf: (name: string) => files(name, "dnssec/example.org/*.pem").map((one) => basename(one)),
    signature: (name: string) => signatures(name, "example.org.", "DNSKEY"),
    get: async (name: string, path: string) => {
      const socket = join(stateFolder(cluster, name), "control.sock");
      return (await httpRequest(`http://localhost${path}`, "GET", socket)).text;
    },
  };
}

type World = Awaited<ReturnType<typeof open>>;

const signAlike = ({ signature }: World, ...names: string[]) =>
  until(`${names} give the same signature`, async () => {
    const found = new Set(await Promise.all(names.map(signature)));
    return found.size === 1 && !found.has("");
  });

const haveOneDigest = ({ cluster }: World) =>
  until("the digests are equal", async () => {
    const { members } = await cluster.ask("ns1", { kind: "fleet" });
    const [one, two] = members.map(({ report }) => report?.digest);
    return one?.zones !== undefined && one.zones === two?.zones;
  });

/** The private part of a key, and its sealed copies, in the usual encodings. */
function secretsOf(keyFile: string, sealed: readonly Buffer[]): Buffer[] {
  const { d } = createPrivateKey(readFileSync(keyFile)).export({ format: "jwk" });
  const formsOf = (octets: Buffer): Buffer[] => [
    octets,
    Buffer.from(octets.toString("hex")),
    ...[0, 1, 2].map((at) => Buffer.from(octets.subarray(at, at + 24).toString("base64"))),
  ];
  return [Buffer.from(d!, "base64url"), ...sealed].flatMap(formsOf);
}

function filesWith({ files }: World, name: string, secrets: readonly Buffer[]): string[] {
  return files(name, "**").filter((file) => {
    const isFile = statSync(file, { throwIfNoEntry: false })?.isFile();
    const content = isFile ? readFileSync(file) : Buffer.alloc(0);
    const unwrapped = Buffer.from(content.toString("latin1").replaceAll("\n", ""), "latin1");
    return secrets.some((one) => content.includes(one) || unwrapped.includes(one));
  });
}

test("signers share their keys over Raft", async (t) => {
  let environment: readonly string[] = [];
  const inside = (_: string, command: readonly string[]) => ["env", ...environment, ...command];
  const world = await open(t, ["ns1", "ns2", "plain"], ["edge"], { inside });
  const { cluster, files, keysOf, signature, get } = world;
  makeSubscriber(cluster, "edge", { follow: ["ns1"] });
  for (const name of ["ns1", "ns2", "plain", "edge"]) cluster.start(name);
  await cluster.until("ns1", isWhole);
  await cluster.end("ns2", "SIGTERM");
  await cluster.until("ns1", ({ trouble, leader }) => trouble === "" && leader !== "ns2");
  await changeFiles(cluster, "ns1", 0, { "azimuth.yaml": world.shared, zone: zoneText(1) });
  await until("the zone is signed", async () => (await signature("ns1")) !== "");

  await t.test(
    "a signer that was away gets the keys from a server without the secret",
    async () => {
      await until("it has a copy", () => files("plain", "cluster/keys/*/*").length > 0);
      await cluster.end("ns1", "SIGTERM");
      cluster.start("ns2");
      await until("it signs", async () => (await signature("ns2")) !== "");
      assert.deepEqual(keysOf("ns2"), keysOf("ns1"));
      cluster.start("ns1");
    },
  );

  await t.test("two signers give the same signatures, and have one digest", async () => {
    await signAlike(world, "ns1", "ns2");
    await haveOneDigest(world);
  });

  await t.test(
    "a follower has no key in any form, and a server without the secret has no plaintext key",
    async () => {
      await until("it has the zone", async () =>
        (await get("edge", "/api/v1/dnssec")).includes("dnskey"),
      );
      const [keyFile] = files("ns1", "dnssec/*/*.pem");
      const sealed = ["ns1", "plain"].flatMap((name) => files(name, "cluster/keys/*/*"));
      const all = secretsOf(
        keyFile!,
        sealed.map((file) => readFileSync(file)),
      );
      const unsealed = secretsOf(keyFile!, []);
      assert.deepEqual(filesWith(world, "edge", all), []);
      assert.deepEqual(filesWith(world, "plain", unsealed), []);
      assert.deepEqual(filesWith(world, "ns1", unsealed), [keyFile]);
      for (const path of ["/api/v1/dnssec", "/api/v1/status", "/metrics"]) {
        const text = Buffer.from(await get("ns1", path));
        assert.ok(!all.some((one) => text.includes(one)), path);
      }
    },
  );

  await t.test("a lost file is fetched again", async () => {
    const [file] = files("ns2", "dnssec/*/*.pem");
    rmSync(file!);
    await until("it is there", () => existsSync(file!));
  });

  await t.test(
    "a signer without the addon has other signatures, and the same digest",
    { skip: skipUnlessLong },
    async () => {
      await cluster.end("ns2", "SIGTERM");
      environment = ["AZIMUTH_NATIVE=off"];
      cluster.start("ns2");
      await until("both have signed one window", async () => {
        const [one, two] = [await signature("ns1"), await signature("ns2")];
        return one !== two && one.split(" ", 7).join() === two.split(" ", 7).join();
      });
      await haveOneDigest(world);
    },
  );

  await t.test("a signer renews without a majority", async () => {
    for (const name of ["ns1", "plain", "edge"]) await cluster.end(name);
    await cluster.until("ns2", ({ trouble }) => trouble !== "");
    const before = await signature("ns2");
    await until("it has renewed", async () => ![before, ""].includes(await signature("ns2")));
  });
});

test("signers share their keys over etcd", { skip: skipEtcd }, async (t) => {
  const etcd = await startEtcd(t);
  const world = await open(t, ["ns1", "ns2"], [], { etcd: etcd.url });
  const { cluster, keysOf, signature, setSecret, get } = world;
  const copies = (): string[] =>
    etcd.ctl("get", "--keys-only", "--from-key", "").match(/\S*\/keys\/\S+/g) ?? [];
  cluster.start("ns1");
  await cluster.until("ns1", ({ trouble }) => trouble === "");
  await world.apply("ns1", 1);
  await until("the zone is signed", async () => (await signature("ns1")) !== "");
  let old: string[] = [];

  await t.test("a signer with a different secret reports that, and creates no key", async () => {
    const secret = randomBytes(32).toString("base64");
    setSecret("ns2", secret);
    cluster.start("ns2");
    const [line] = await until("it warns", async () =>
      /replaces [0-9a-f]{16}/.exec(await get("ns2", "/api/v1/status")),
    );
    assert.deepEqual(keysOf("ns2"), []);
    const zone = (...words: string[]) => world.verb("ns1", "zone", ...words);
    await zone("add", "shop.test", "--nameservers", "ns.invalid");
    for (const _ of [1, 2]) {
      // On a busy machine ns2 may answer late, and the reply then says so.
      const said = await until("ns2 is checked", async () => {
        const { out, err } = await zone("set", "shop.test", "--dnssec", "quick");
        return !(out + err).includes("could not be checked on ns2") && out + err;
      });
      assert.match(said, /shop\.test\. is not signed on ns2/);
    }
    old = copies();
    assert.equal(old.length, 2);
    for (const name of ["ns2", "ns1"]) setSecret(name, `${secret}\n${line}`);
  });

  await t.test("after a change of the secret only new copies are left", async () => {
    await signAlike(world, "ns1", "ns2");
    await until("each key has one new copy", () => {
      const now = copies();
      return now.length === old.length && !now.some((one) => old.includes(one));
    });
  });

  await t.test("an empty etcd gets the keys again", async () => {
    const before = copies();
    await etcd.kill();
    for (const folder of globSync(join(etcd.folder, "**/member")))
      rmSync(folder, { recursive: true });
    await etcd.start();
    await until("it has them", () => copies().join() === before.join());
  });
});

test("a single server keeps its keys", async (t) => {
  const world = await open(t, ["ns1"], ["ns2"]);
  const { cluster, site, files, keysOf, signature, get } = world;
  const joined = readFileSync(cluster.config("ns2"), "utf8");
  const zones = world.shared;
  writeFileSync(cluster.config("ns2"), joined.replace(/ {2}cluster:\n( {4}.*\n)*/, "") + zones);
  writeFileSync(join(cluster.folder("ns2"), "zone"), zoneText(1));
  cluster.start("ns2");
  await until("the zone is signed", async () => (await signature("ns2")) !== "");
  await until("the row has its copy", () => files("ns2", "dnssec/*/state.json").length > 0);
  const keys = keysOf("ns2");
  const renews = async (): Promise<void> => {
    const before = await until("it answers", async () => (await signature("ns2")) || null);
    await until("it has renewed", async () => ![before, ""].includes(await signature("ns2")));
    assert.deepEqual(keysOf("ns2"), keys);
  };

  await t.test(
    "the keys survive a damaged file and a lost store, once the file is repaired",
    async () => {
      await cluster.end("ns2", "SIGTERM");
      const [file] = files("ns2", "dnssec/*/*.pem");
      const text = readFileSync(file!);
      writeFileSync(file!, text.subarray(0, -80));
      for (const one of files("ns2", "store.db*")) rmSync(one);
      cluster.start("ns2");
      await until("the file is named", async () =>
        (await get("ns2", "/api/v1/dnssec")).includes(file!),
      );
      assert.notEqual(await signature("ns2"), "");
      writeFileSync(file!, text);
      await renews();
    },
  );

  await t.test(
    "a server that joins a cluster passes its keys to the signer",
    { skip: skipUnlessLong },
    async () => {
      cluster.start("ns1");
      await cluster.until("ns1", isWhole);
      site.write("other.yaml", stringify({ zones: { "example.net": { file: "zone" } } }));
      site.write("zone", zoneText(1));
      assert.equal((await world.verb("ns1", "apply", "other.yaml", "--yes")).code, 0);
      await cluster.end("ns2", "SIGTERM");
      writeFileSync(cluster.config("ns2"), joined + zones);
      cluster.start("ns2");
      await cluster.until("ns2", () => true);
      const added = await world.verb("ns1", "fleet", "add", "ns2", cluster.address("ns2"));
      assert.equal(added.code, 0, added.err);
      await until("the other signer has them", () => keysOf("ns1").length > 0);
      await world.apply("ns1", 2);
      await signAlike(world, "ns1", "ns2");
      assert.deepEqual([keysOf("ns1"), keysOf("ns2")], [keys, keys]);
    },
  );
});
