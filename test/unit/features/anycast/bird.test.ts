// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { createServer, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { createBird, readReply } from "../../../../src/features/anycast/bird.ts";

test("a reply of BIRD is complete with the first line that has no hyphen", () => {
  assert.equal(readReply("0009-a: disabled\n"), null);
  assert.equal(readReply("0000"), null);
  assert.deepEqual(readReply("2002-Name\n1002-a  up\n b  down\n0000 \n"), [
    { code: 2002, text: "Name" },
    { code: 1002, text: "a  up" },
    { code: 1002, text: " b  down" },
    { code: 0, text: "" },
  ]);
});

/** A socket that answers each order as `replies` say. */
async function listen(t: TestContext, replies: Readonly<Record<string, string>>) {
  const path = join(tmpdir(), `azimuth-bird-${process.pid}.ctl`);
  const orders: string[] = [];
  const open = new Set<Socket>();
  const server = createServer((socket) => {
    open.add(socket.on("error", () => {}));
    socket.write("0001 BIRD ready.\n");
    socket.on("data", (part) => {
      const order = part.toString().trim();
      orders.push(order);
      socket.write(replies[order] ?? "9001 syntax error\n");
    });
  });
  await new Promise<void>((done) => server.listen(path, done));
  t.after(() => {
    for (const socket of open) socket.destroy();
    server.close();
  });
  return { path, orders };
}

test("BIRD's protocols are enabled by name, and a refusal by BIRD is an error", async (t) => {
  const line = (name: string, state: string) =>
    `1002-${name} Static master4 ${state} 11:00\n0000 \n`;
  const route = "1007-Table master4:\n 198.51.100.0/24 blackhole [a 11:00] * (200)\n0000 \n";
  const { path, orders } = await listen(t, {
    'show protocols "a"': line("a", "up"),
    'show protocols "b"': line("b", "down"),
    'show protocols "empty"': line("empty", "up"),
    "show route for 198.51.100.0/24 protocol 'a'": route,
    "show route for 198.51.100.0/24 protocol 'empty'": "8001 Network not found\n",
    'enable "a"': "0010-a: already enabled\n0000 \n",
    'enable "c"': "8003 No protocols match\n",
  });
  const prefixes = [{ family: 4, text: "198.51.100.0/24" }] as const;
  const bird = (protocols: readonly string[], socket = path) =>
    createBird({ socket, protocols, prefixes });
  assert.equal(await bird(["a"]).read(), "all");
  assert.equal(await bird(["empty", "a"]).read(), "all");
  assert.equal(await bird(["b"]).read(), "none");
  assert.equal(await bird(["a", "b"]).read(), "some");
  assert.equal(await bird(["empty"]).read(), "some");
  await bird(["a"]).set(true);
  assert.equal(orders.at(-1), 'enable "a"');
  await assert.rejects(bird(["c"]).set(true), {
    message: `BIRD at ${path}: No protocols match (enable "c")`,
  });
  await assert.rejects(bird(["a"], `${path}x`).read(), /ENOENT/);
});
