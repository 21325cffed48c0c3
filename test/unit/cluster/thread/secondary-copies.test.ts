// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSigner } from "../../../../src/cluster/publish/signatures.ts";
import { openLine } from "../../../../src/cluster/signed/line.ts";
import { openFollowerCopies } from "../../../../src/cluster/thread/secondary-copies.ts";
import { COPY_LINE } from "../../../../src/runtime/dataplane/transfer-link.ts";
import { newAuthority, skipTls } from "../../../support/certificates.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";

test("signed: a follower accepts a piece signed by a voter, but not by a relay", {
  skip: skipTls,
}, async (t) => {
  const { write } = createFolder(t);
  const { ca, servers } = newAuthority(["ns1", "relay"]);
  const cluster = { follow: [{ name: "ns1" }], files: { ca: write("ca", ca) } };
  const piece = Uint8Array.of(1, 2, 3);

  let author = "ns1";
  const copies = openFollowerCopies(cluster.files.ca, cluster as never, async () => {
    const { certificate, key } = servers.get(author)!;
    const files = { certificate: write("certificate", certificate), key: write("key", key) };
    return createSigner(author, files, "copy")(piece);
  });
  const line = openLine(cluster.files.ca, async () => null, COPY_LINE);
  // Lines do not keep the process alive.
  const timer = setInterval(() => {}, 1000);
  t.after(() => {
    clearInterval(timer);
    copies.close();
    line.close();
  });

  const question = { kind: "secondary-copy", apex: "example.org.", at: 0 };
  const taken = await until("the line is open", () => line.ask(question).catch(() => null));
  assert.deepEqual([...(taken as Uint8Array)], [...piece]);

  author = "relay";
  await assert.rejects(line.ask(question), /relay is not in node.cluster.follow/);
});
