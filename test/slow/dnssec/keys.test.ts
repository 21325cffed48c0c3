// SPDX-License-Identifier: Apache-2.0
/** Keys beside ldns, on disks that take nothing, and in threads that are terminated. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { once } from "node:events";
import { globSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import { type KeyError, readKey, writeKey } from "../../../src/runtime/keys/key-folder.ts";
import { digest, generateKey } from "../../../src/runtime/keys/key-pair.ts";
import { createSigner } from "../../../src/runtime/keys/signer.ts";
import { dnskeyOf, dnskeyText, dsRdata, dsText } from "../../../src/serving/sign/key-records.ts";
import { createFolder } from "../../support/control.ts";
import { nativeForTests } from "../../support/native.ts";

const APEX = "example.org.";
const lacksLdns =
  spawnSync("ldns-verify-zone", ["-v"]).error !== undefined && "needs the tools of ldns";

/** An RRSIG for one record of the apex (RFC 4034 §3.1.8.1). */
function signatureLine(
  pair: ReturnType<typeof generateKey>,
  type: number,
  rdata: Uint8Array,
): string {
  const { key, pkcs8 } = pair;
  const apex = nameFromText(APEX)!;
  const [head, record] = [Buffer.alloc(18), Buffer.alloc(10)];
  head.set([0, type, key.algorithm, 2, 0, 0, 0, 60]);
  const [inception, expiration] = [-3600, 3600].map((s) => Math.floor(Date.now() / 1000) + s);
  head.writeUInt32BE(expiration!, 8);
  head.writeUInt32BE(inception!, 12);
  head.writeUInt16BE(key.tag, 16);
  record.set([0, type, 0, 1, 0, 0, 0, 60, rdata.length >> 8, rdata.length & 0xff]);
  const octets = Buffer.concat([head, apex, apex, record, rdata]);
  const messages = { octets, ends: Uint32Array.of(octets.length) };
  const signature = Buffer.from(createSigner(new Map([[key.id, pkcs8]])).sign(key, messages));
  const fields = [`TYPE${type}`, key.algorithm, 2, 60, expiration, inception, key.tag, APEX];
  return `${APEX} 60 RRSIG ${fields.join(" ")} ${signature.toString("base64")}`;
}

for (const algorithm of [5, 7, 8, 10, 13, 14, 15, 16]) {
  test(`ldns accepts DS and signatures of algorithm ${algorithm}`, { skip: lacksLdns }, (t) => {
    const { write } = createFolder(t);
    const pair = generateKey(algorithm, 257);
    const dnskey = dnskeyOf(pair.key);
    const keyLine = `${APEX} 60 DNSKEY ${dnskeyText(dnskey)}\n`;
    const ours = ([2, 4] as const).map((type) => {
      const ds = dsText(dsRdata(nameFromText(APEX)!, dnskey, type, digest));
      const theirs = execFileSync("ldns-key2ds", ["-n", `-${type}`, write("key", keyLine)]);
      assert.equal(`${theirs}`.trim().split("\t").at(-1)!.toUpperCase(), ds);
      return `${APEX} DS ${ds}\n`;
    });
    const lines = [
      `${APEX} 60 SOA . . 0 0 0 0 0`,
      signatureLine(pair, 6, new Uint8Array(22)),
      `${APEX} 60 NSEC ${APEX} SOA RRSIG NSEC DNSKEY`,
      signatureLine(pair, 47, Uint8Array.of(...nameFromText(APEX)!, 0, 7, 2, 0, 0, 0, 0, 3, 0x80)),
      signatureLine(pair, 48, dnskey),
      keyLine,
    ];
    const args = ["-k", write("ds", ours[0]!), write("zone", lines.join("\n"))];
    assert.match(
      `${execFileSync("ldns-verify-zone", args, { stdio: "pipe" })}`,
      /verified and complete/,
    );
  });
}

test("saving a key fails on a full or read-only disk, and succeeds after the repair", async (t) => {
  const disk = mkdtempSync(join(tmpdir(), "azimuth-keys-"));
  t.after(() => {
    spawnSync("umount", ["--lazy", disk]);
    rmSync(disk, { recursive: true });
  });
  if (spawnSync("mount", ["-t", "tmpfs", "-o", "size=64k", "tmpfs", disk]).status !== 0) {
    return t.skip("needs the right to mount");
  }
  const pair = generateKey(13, 257);
  const refuses = (reason: RegExp) =>
    assert.rejects(writeKey(disk, APEX, pair), ({ fault }: KeyError) => {
      assert.deepEqual(globSync(join(disk, "dnssec/*/*")), []);
      return fault.key === "DNSSEC_KEY_UNSAVED" && reason.test(fault.detail);
    });
  execFileSync("mount", ["-o", "remount,ro", disk]);
  await refuses(/read-only/);
  execFileSync("mount", ["-o", "remount,rw", disk]);
  assert.throws(() => writeFileSync(join(disk, "filler"), Buffer.alloc(128 * 1024)));
  await refuses(/no space left/);
  rmSync(join(disk, "filler"));
  await writeKey(disk, APEX, pair);
  assert.deepEqual(readKey(disk, APEX, pair.key.id), pair.pkcs8);
});

test("threads can be terminated while they sign", { skip: nativeForTests().reason }, async () => {
  const { key, pkcs8 } = generateKey(13, 257);
  const module = new URL("../../../src/runtime/keys/signer.ts", import.meta.url);
  // The batch would take a minute.
  const code = `import { parentPort, workerData } from "node:worker_threads";
    import { createSigner } from "${module}";
    const { key, pkcs8 } = workerData;
    const { sign } = createSigner(new Map([[key.id, pkcs8]]));
    for (const count of [1, 2e6]) {
      parentPort.postMessage(sign(key, { octets: pkcs8, ends: new Uint32Array(count) }));
    }`;
  const messages = { octets: pkcs8, ends: Uint32Array.of(0) };
  for (const waitMs of [0, 1, 5, 40]) {
    const url = new URL(`data:text/javascript,${encodeURIComponent(code)}`);
    const worker = new Worker(url, { workerData: { key, pkcs8 } });
    const [signature] = await once(worker, "message");
    await new Promise((resolve) => setTimeout(resolve, waitMs));
    assert.equal(await worker.terminate(), 1);
    assert.deepEqual(signature, createSigner(new Map([[key.id, pkcs8]])).sign(key, messages));
  }
});
