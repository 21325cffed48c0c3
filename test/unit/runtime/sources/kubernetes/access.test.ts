// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, symlinkSync } from "node:fs";
import { test } from "node:test";
import { createAccess } from "../../../../../src/runtime/sources/kubernetes/access.ts";
import {
  kubeconfigText,
  kubernetesLookup,
  newFolder,
} from "../../../../support/steering/sources.ts";

const { signal } = new AbortController();
const server = "http://127.0.0.1:1";

test("a context chooses cluster, user and namespace; files count from the kubeconfig", async (t) => {
  const file = newFolder(t);
  file("token", "first\n");
  const kubeconfig = file(
    "config",
    `contexts: [{ name: eu, context: { cluster: c, user: u, namespace: edge } }]
clusters: [{ name: unused, cluster: 5 }, { name: c, cluster: { server: "${server}" } }]
users: [{ name: u, user: { tokenFile: token } }]`,
  );
  const get = (context: string) =>
    createAccess(kubernetesLookup({ kubeconfig, context }), signal).get();
  assert.deepEqual(await get("eu"), { server, namespace: "edge", token: "first", tls: {} });
  await assert.rejects(get("us"), /config: there is no context "us"/);
  await assert.rejects(get(""), /there is no current-context/);
});

test("an invalid or unsupported setting is named, but not quoted", async (t) => {
  const file = newFolder(t);
  const get = (text: string) =>
    createAccess(kubernetesLookup({ kubeconfig: file("c", text), context: "" }), signal).get();
  await assert.rejects(get("token: [secret\n"), /c:\d: not valid YAML$/);
  await assert.rejects(get(kubeconfigText({})), /cluster.server: expected a text$/);
  await assert.rejects(
    get(kubeconfigText({ server, "proxy-url": server })),
    /proxy-url is not supported/,
  );
  await assert.rejects(
    get(kubeconfigText({ server }, { "auth-provider": {} })),
    /auth-provider is not/,
  );
});

test("in a Pod the token is read again when it has changed", async (t) => {
  const file = newFolder(t);
  const inPod = (env: NodeJS.ProcessEnv) =>
    createAccess(kubernetesLookup({ kubeconfig: "", context: "" }), signal, {
      env,
      folder: file(""),
    });
  await assert.rejects(inPod({}).get(), /does not run in a Pod/);
  const access = inPod({ KUBERNETES_SERVICE_HOST: "::1", KUBERNETES_SERVICE_PORT: "1" });
  await assert.rejects(access.get(), /set automountServiceAccountToken/);
  for (const name of ["namespace", "token", "ca.crt"]) file(name, "first");
  const { server, namespace, token } = await access.get();
  assert.deepEqual([server, namespace, token], ["https://[::1]:1", "first", "first"]);
  file("token", "the-second");
  assert.equal((await access.get()).token, "the-second");
});

test("a kubeconfig in the state folder runs no program, not even by way of a link", async (t) => {
  const [state, own] = [newFolder(t), newFolder(t)];
  const exec = { apiVersion: "v1", command: "echo", args: ['{"status":{"token":"t"}}'] };
  const text = kubeconfigText({ server }, { exec });
  const get = (kubeconfig: string) =>
    createAccess(kubernetesLookup({ kubeconfig, stateFolder: state("") }), signal).get();
  symlinkSync(state("config", text), own("link"));
  await assert.rejects(get(own("link")), /exec is not allowed in a file of the state folder/);
  assert.equal((await get(own("config", text))).token, "t");
});

test("a kubeconfig that comes with a revision sends no file of the server as its token", async (t) => {
  const state = newFolder(t);
  mkdirSync(state("cluster/config"), { recursive: true });
  const get = (tokenFile: string) => {
    const kubeconfig = state("cluster/config/kube", kubeconfigText({ server }, { tokenFile }));
    return createAccess(kubernetesLookup({ kubeconfig, stateFolder: state("") }), signal).get();
  };

  await assert.rejects(get(state("signing.secret", "s")), /must be in that revision too/);
  assert.equal((await get(state("cluster/config/token", "t"))).token, "t");
});
