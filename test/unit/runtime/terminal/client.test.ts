// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type RequestListener } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { askServer } from "../../../../src/runtime/terminal/client.ts";

const folder = mkdtempSync(join(tmpdir(), "azimuth-client-"));
after(() => rmSync(folder, { recursive: true }));

let count = 0;
async function withServer<T>(
  answer: RequestListener,
  use: (path: string) => Promise<T>,
): Promise<T> {
  const path = join(folder, `${(count += 1)}.sock`);
  const server = createServer(answer);
  await new Promise<void>((resolve) => server.listen(path, resolve));
  try {
    return await use(path);
  } finally {
    server.closeAllConnections();
    server.close();
  }
}

test("a document is returned unchanged, whatever the request was", async () => {
  const answer: RequestListener = (request, response) => {
    response.end(JSON.stringify([request.method, request.url, request.headers.accept]));
  };
  const said = await withServer(answer, (path) =>
    askServer(path, { method: "POST", path: "/a?b=c%20d" }),
  );
  assert.deepEqual(said, {
    kind: "document",
    status: 200,
    document: ["POST", "/a?b=c%20d", "application/json"],
  });
});

test("a problem comes back with its detail and reasons", async () => {
  const answer: RequestListener = (_, response) => {
    response.statusCode = 422;
    response.end('{"title":"x","detail":"refused","reasons":["a",1]}');
  };
  assert.deepEqual(
    await withServer(answer, (path) => askServer(path, { method: "GET", path: "/" })),
    {
      kind: "problem",
      status: 422,
      detail: "refused",
      reasons: ["a", "1"],
    },
  );
});

test("a reply that is not JSON or not a problem document becomes a problem based on its status", async () => {
  for (const [body, detail] of [
    ["<html>", "status 500, and the reply is not JSON"],
    ["null", "status 500"],
    ["[]", "status 500"],
  ] as const) {
    const answer: RequestListener = (_, response) => {
      response.statusCode = 500;
      response.end(body);
    };
    const said = await withServer(answer, (path) => askServer(path, { method: "GET", path: "/" }));
    assert.deepEqual(said, { kind: "problem", status: 500, detail, reasons: [] });
  }
});

test("a missing server is reported in words", async () => {
  const none = await askServer(join(folder, "none.sock"), { method: "GET", path: "/" });
  assert.deepEqual(none, {
    kind: "unreachable",
    isMissing: true,
    reason: "the socket does not exist",
  });
  const file = join(folder, "file");
  writeFileSync(file, "");
  const refused = await askServer(file, { method: "GET", path: "/" });
  assert.deepEqual(refused, {
    kind: "unreachable",
    isMissing: true,
    reason: "connection refused",
  });
});

test("a server that hangs up in the middle is not reachable", async () => {
  const answer: RequestListener = (_, response) => {
    response.writeHead(200, { "content-length": "100" });
    response.write("[", () => response.destroy());
  };
  const said = await withServer(answer, (path) => askServer(path, { method: "GET", path: "/" }));
  assert.equal(said.kind, "unreachable");
});
