// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { CONFIG, createFolder, desiredState } from "../../../../support/control.ts";
import { configWith, expectMarked } from "../../../../support/marked-config.ts";

test("sources have their defaults, and absolute paths", (t) => {
  const { folder } = createFolder(t);
  const text = `${CONFIG}
sources:
  a: { consul: { service: web, tokenFile: token } }
  b: { file: [a.json, "d/*.yaml"] }
  c: { kubernetes: { kubeconfig: eu.yaml, selector: a=b } }
  d: { url: { address: "https://a.example", certificate: c, key: k } }
`;
  const lookups = desiredState(folder, text).sources!.map(({ lookup }) => lookup);
  assert.partialDeepStrictEqual(lookups, [
    { url: "http://127.0.0.1:8500/", tokenFile: `${folder}/token`, staleMaxMs: 5000 },
    { paths: [`${folder}/a.json`, `${folder}/d/*.yaml`] },
    { kubeconfig: `${folder}/eu.yaml`, role: "endpoints", intervalMs: 30_000, timeoutMs: 10_000 },
    { url: "https://a.example/", certificate: `${folder}/c`, keyFile: `${folder}/k` },
  ]);
});

test("conflicting keys are reported at their position", () => {
  const sources = `sources:
  glob: { pop: fra, file: <CONFIG_VALUE>"*/a.json" }
  scheme: { pop: fra, consul: { service: web, address: <CONFIG_VALUE>"localhost:8500" } }
  user: { pop: fra, url: { address: <CONFIG_VALUE>"https://me:secret@a.example" } }
  plain: { pop: fra, url: { address: "http://a.example", ca: <CONFIG_KEYS_EXCLUSIVE>ca } }
  half: { pop: fra, url: { address: "https://a.example", key: <CONFIG_KEY_MISSING>k } }
  none: { pop: fra, url: <CONFIG_KEY_MISSING>{ ca: ca } }
  all: { pop: fra, kubernetes: <CONFIG_KEY_MISSING>{ namespace: edge } }
  context: { pop: fra, kubernetes: { service: a, context: <CONFIG_KEY_MISSING>eu } }`;
  assert.doesNotMatch(expectMarked(configWith({ sources })).join(), /secret/);
});
