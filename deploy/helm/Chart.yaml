apiVersion: v2
name: vivarium
description: A Vivarium ensemble (ZooKeeper on Node.js) that scales by dynamic reconfiguration
type: application
version: 2.0.0
appVersion: "2.0.0"
keywords: [zookeeper, coordination]
