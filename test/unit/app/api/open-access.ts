// SPDX-License-Identifier: Apache-2.0
/** The access of an API with `loopbackRole: operate`, for tests that send no token. */
import { DEFAULT_RULES } from "../../../../src/app/api/access.ts";
import type { Access } from "../../../../src/app/api/app-options.ts";

export const OPEN_ACCESS: Access = {
  ofToken: () => null,
  ofCertificate: () => null,
  tls: () => ({}),
  requestsPerSecond: () => 100,
  isOpen: () => false,
  rules: () => ({ ...DEFAULT_RULES, loopbackRole: "operate" }),
};
