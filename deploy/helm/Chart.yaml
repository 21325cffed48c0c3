# SPDX-License-Identifier: Apache-2.0
apiVersion: v2
name: azimuth
description: Authoritative DNS servers that send each client to the nearest edge that works
type: application
# That of the chart; `appVersion` is the tag of the image unless image.tag is given.
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.27.0-0"
