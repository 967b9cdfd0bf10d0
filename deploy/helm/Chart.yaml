apiVersion: v2
name: vivarium
description: A Vivarium ensemble (ZooKeeper on Node.js)
version: 0.1.0
appVersion: "0.1.0"
