// SPDX-License-Identifier: Apache-2.0
/** Intermediate authorities and addresses as names, in real handshakes of each kind of client. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:https";
import { type TestContext, test } from "node:test";
import { connect } from "node:tls";
import { openRemote } from "../../../../src/app/server/remote.ts";
import { readBody, sendRequest } from "../../../../src/base/system/http-client.ts";
import { markTrustAnchors } from "../../../../src/base/system/tls-peer.ts";
import { loadAuthorities, loadIdentity } from "../../../../src/runtime/net/authorities.ts";
import { expectMember } from "../../../../src/runtime/net/tls-files.ts";
import { createAccess } from "../../../../src/runtime/sources/kubernetes/access.ts";
import { askRemote } from "../../../../src/runtime/terminal/client.ts";
import { openAgentServer } from "../../../../src/steering/agent/server.ts";
import { newIntermediate } from "../../../support/authority.ts";
import { skipTls as skip } from "../../../support/certificates.ts";
import { createFolder } from "../../../support/control.ts";
import { kubeconfigText, kubernetesLookup } from "../../../support/steering/sources.ts";

const host = "127.0.0.1";
const show = ({ certificate, key }) => ({ cert: certificate, key });

/** Its reply has the server name that it received, and its verdict on the client's certificate. */
async function serve(t: TestContext, options: object): Promise<URL> {
  const asks = { requestCert: true, rejectUnauthorized: false };
  const server = createServer({ ...asks, ...options }, ({ socket }, response) => {
    response.setHeader("content-type", "application/json");
    response.end(JSON.stringify({ name: socket.servername, refusal: socket.authorizationError }));
  });
  await once(server.listen(0, host), "listening");
  t.after(() => server.close().closeAllConnections());
  return new URL(`https://${host}:${server.address().port}`);
}

const get = async (url: URL, options: object) =>
  JSON.parse(String(await readBody(await sendRequest({ url, ...options }))));

test("an intermediate authority vouches for its own certificates only", { skip }, async (t) => {
  const { folder } = createFolder(t);
  const own = newIntermediate(folder, "own");
  const sibling = newIntermediate(folder, "sibling");
  const expired = newIntermediate(folder, "expired", { days: -1 });
  const forServers = newIntermediate(folder, "servers", { usages: "serverAuth" });
  const [ours, theirs] = [own.issue("a.test"), sibling.issue("a.test")];

  const judge = async (ca: string, client) => {
    const url = await serve(t, { ...show(ours), ca: markTrustAnchors(ca) });
    return (await get(url, { ...show(client), ca: markTrustAnchors(own.certificate) })).refusal;
  };
  assert.equal(await judge(own.certificate, ours), null);
  assert.equal(await judge(`${expired.certificate}# note\n${own.certificate}`, ours), null);
  const withChain = { ...theirs, certificate: theirs.certificate + sibling.certificate + own.root };
  assert.equal(await judge(own.root, withChain), null);

  assert.ok(await judge(own.certificate, withChain));
  assert.ok(await judge(ours.certificate, ours), "it is no authority");
  assert.ok(await judge(expired.certificate, expired.issue("a.test")));
  assert.ok(await judge(forServers.certificate, forServers.issue("a.test")));
  assert.equal(await judge(own.certificate, own.issue("a.test", "serverAuth")), "INVALID_PURPOSE");

  const whole = own.certificate + own.root;
  assert.equal(String(markTrustAnchors(whole)), whole, "the root decides, also by its dates");
});

test("each client and listener takes an intermediate authority, and an address as name", {
  skip,
}, async (t) => {
  const { folder, write } = createFolder(t);
  const authority = newIntermediate(folder);
  const pem = authority.issue("10.0.0.1");
  const ca = write("ca.pem", authority.certificate);
  const [certificate, key] = [write("own.pem", pem.certificate), write("own.key", pem.key)];
  const identity = loadIdentity(ca, certificate, key);
  const url = await serve(t, show(pem));

  await t.test("requests, and commands", async () => {
    await get(url, { secureContext: loadAuthorities(ca) });
    const remote = await openRemote({ url: url.origin, tokenFile: "", ca });
    assert.equal((await askRemote(remote, { method: "GET", path: "/" })).kind, "document");
  });

  await t.test("tls-server-name of a kubeconfig", async () => {
    const getAs = async (name: string) => {
      const cluster = { server: url.origin, "certificate-authority": ca, "tls-server-name": name };
      const kubeconfig = write("kubeconfig", kubeconfigText(cluster));
      return get(url, (await createAccess(kubernetesLookup({ kubeconfig }), t.signal).get()).tls);
    };
    for (const name of ["127.0.0.1", "::1"]) assert.equal((await getAs(name)).name, false);
    await assert.rejects(getAs("192.0.2.1"), { code: "ERR_TLS_CERT_ALTNAME_INVALID" });
  });

  await t.test("members of a cluster, which get their certificate by SNI", async () => {
    const member = await serve(t, { SNICallback: (_, done) => done(null, identity) });
    const reply = await get(member, { ...expectMember("10.0.0.1"), secureContext: identity });
    assert.deepEqual(reply, { name: "member", refusal: null });

    const other = { ...expectMember("10.0.0.2"), secureContext: identity };
    const [error] = await once(connect({ host, port: Number(member.port), ...other }), "error");
    assert.equal(error.code, "ERR_TLS_CERT_ALTNAME_INVALID");
  });

  await t.test("the agent", async (t) => {
    const options = { listen: { host, port: 0 }, certificate, key, clientCa: ca };
    const agent = await openAgentServer(options, (_, response) => response.end("1"));
    t.after(() => agent.close());
    assert.equal(
      await get(new URL(`https://${host}:${agent.port}`), { secureContext: identity }),
      1,
    );
  });
});
