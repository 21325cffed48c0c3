// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type ServerResponse } from "node:http";
import { connect } from "node:net";
import { type TestContext, test } from "node:test";
import { createSecureContext } from "node:tls";
import { sendRequest } from "../../../../src/base/system/http-client.ts";
import { beginFlow, finishFlow } from "../../../../src/features/sessions/provider.ts";
import { download } from "../../../../src/runtime/net/download.ts";
import { newCertificate, skipTls } from "../../../support/certificates.ts";
import { createSite } from "../../../support/daemon.ts";
import {
  CLIENT_ID,
  CLIENT_SECRET,
  createProvider,
  followRedirects,
  type ProviderOptions,
} from "../../../support/peers/oidc.ts";
import { CONFIG } from "./sample.ts";

const REDIRECT_URI = `${CONFIG.consoleUrl}sign-in/callback`;

async function startProvider(t: TestContext, options: Partial<ProviderOptions>) {
  const site = createSite(t, {});
  const users = { alice: ["ops"] };
  const provider = await createProvider(site, {
    consoleUrls: [CONFIG.consoleUrl],
    users,
    ...options,
  });
  await provider.start();

  if (options.tls) site.write("ca.pem", options.tls.certificate);
  const ca = options.tls ? site.path("ca.pem") : "";
  const scopes = ["profile", "email"];
  const config = { ...CONFIG, issuer: provider.issuer, clientId: CLIENT_ID, scopes, ca };
  const flow = { config, clientSecret: CLIENT_SECRET, redirectUri: REDIRECT_URI, seed: "seed" };
  const signIn = async (clientSecret = CLIENT_SECRET) => {
    const first = new URL(await beginFlow(flow));
    const { url } = await followRedirects(first, "alice", ({ href }) =>
      href.startsWith(REDIRECT_URI),
    );
    return finishFlow({ ...flow, clientSecret }, url.searchParams);
  };
  return { provider, flow, signIn };
}

function refuse(response: ServerResponse, status: number, error: string): true {
  response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify({ error }));
  return true;
}

test("a client that is registered only for client_secret_post signs in", async (t) => {
  const methods: string[] = [];
  let usesCodeUp = false;
  const { signIn } = await startProvider(t, {
    intercept({ url, headers }, response) {
      if (url !== "/token") return false;
      const wasRefused = methods.at(-1) === "basic";
      methods.push(headers.authorization ? "basic" : "post");
      if (headers.authorization) return refuse(response, 401, "invalid_client");
      return usesCodeUp && wasRefused && refuse(response, 400, "invalid_grant");
    },
  });

  await assert.rejects(signIn("outdated"), /refused the client/);
  assert.deepEqual((await signIn()).groups, ["ops"]);
  await signIn();
  assert.deepEqual(methods.splice(0), ["basic", "post", "basic", "post", "post"]);

  // A wrong secret makes the server forget the method.
  await assert.rejects(signIn("outdated"), /refused the client/);
  methods.length = 0;
  usesCodeUp = true;
  await assert.rejects(signIn(), /invalid_grant/);
  await signIn();
  assert.deepEqual(methods, ["basic", "post", "post"]);
});

test("UserInfo adds the address, and its failure matters only without groups", async (t) => {
  let isBroken = false;
  const { provider, signIn } = await startProvider(t, {
    intercept: ({ url }, response) => isBroken && url === "/me" && refuse(response, 500, "broken"),
  });

  provider.alterNextToken({ claims: { groups: ["support"], preferred_username: "al" } });
  const { name, groups, aliases } = await signIn();
  assert.deepEqual(
    [name, groups, aliases],
    ["al", ["support"], ["al", "alice", "alice@example.org"]],
  );

  isBroken = true;
  provider.alterNextToken({ claims: { groups: ["support"] } });
  assert.deepEqual((await signIn()).groups, ["support"]);
  await assert.rejects(signIn(), /status 500/);
});

const [major = 0, minor = 0] = process.versions.node.split(".").map(Number);
const hasProxies = major > 24 || (major === 24 && minor >= 5) || (major === 22 && minor >= 21);

test("sign-in and downloads use a proxy, but only if the operator asks", {
  skip: skipTls,
}, async (t) => {
  const tls = newCertificate();
  const { provider, flow } = await startProvider(t, { tls });
  const { host, port } = new URL(provider.issuer);

  const tunnels: string[] = [];
  let isOpen = true;
  let isSilent = false;
  const proxy = createServer().on("connect", ({ url }, socket) => {
    tunnels.push(url!);
    socket.on("error", () => {});
    if (!isOpen) return void socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
    t.after(() => socket.destroy());
    if (isSilent) return void socket.write("HTTP/1.1 200 OK\r\n\r\n");

    const onward = connect(Number(port), "127.0.0.1").on("error", () => {});
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    socket.pipe(onward).pipe(socket);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close());

  const { env } = process;
  t.after(() => void (process.env = env));
  process.env = { HTTPS_PROXY: `http://user:hidden@127.0.0.1:${proxy.address().port}` };
  await beginFlow(flow);

  process.env["NODE_USE_ENV_PROXY"] = "1";
  (await sendRequest({ url: new URL(provider.issuer), rejectUnauthorized: false })).destroy();
  process.env["NO_PROXY"] = "127.0.0.1";
  await beginFlow(flow);
  assert.deepEqual(tunnels, []);

  delete process.env["NO_PROXY"];
  await beginFlow(flow);
  assert.deepEqual(tunnels, hasProxies ? [host] : []);

  const secureContext = () => createSecureContext({ ca: tls.certificate });
  const limits = { credentials: "", sizeMax: 100_000, timeoutMs: 60_000, secureContext };
  const url = `${provider.issuer}/.well-known/openid-configuration`;
  assert.equal((await download({ url, ...limits })).kind, "document");
  assert.deepEqual(tunnels, hasProxies ? [host, host] : []);

  if (hasProxies) {
    isSilent = true;
    const reason = "it took longer than 0.2 seconds";
    assert.deepEqual(await download({ url, ...limits, timeoutMs: 200 }), {
      kind: "failed",
      reason,
    });
    isSilent = false;
  }

  isOpen = false;
  if (hasProxies) {
    const advice = /: the proxy did not connect to it\. Check/;
    await assert.rejects(beginFlow(flow), advice);
    assert.match((await download({ url, ...limits })).reason, advice);
  }

  delete process.env["NODE_USE_ENV_PROXY"];
  await provider.stop();
  await assert.rejects(beginFlow(flow), /HTTPS_PROXY is used only with NODE_USE_ENV_PROXY=1/);
});
