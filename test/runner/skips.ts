// SPDX-License-Identifier: Apache-2.0
/** The only tests that may skip in CI. Any other skip means that something went unchecked, and fails. */

const ALLOWED_SKIPS = [
  // `npm run test:long` runs them.
  /^runs with LONG=1$/,
  // Another test starts it in a network namespace, and checks its result.
  /^runs inside the test above$/,
  // Neither Debian 12 nor conda-forge has these programs.
  /^otelcol is not installed$/,
  /^needs acme\.sh$/,
  /^no kubeconform here$/,
  /^needs a release of the provider mmianl\/powerdns$/,
  // The long test on Kubernetes nodes. Most systems mount only version 2, and nothing installs the other.
  /^needs cgroups of version 1$/,
];

export function isAllowedSkip(reason: string): boolean {
  return ALLOWED_SKIPS.some((pattern) => pattern.test(reason));
}
