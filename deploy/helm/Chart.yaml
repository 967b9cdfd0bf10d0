apiVersion: v2
name: vivarium
description: A Vivarium ensemble (ZooKeeper on Node.js) that scales by dynamic reconfiguration
type: application
version: 1.0.0-rc.3
appVersion: "1.0.0-rc.3"
keywords: [zookeeper, coordination]
