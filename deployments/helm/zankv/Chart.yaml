apiVersion: v2
name: zankv
description: A distributed, durable key-value store behind the Redis protocol
type: application
version: 1.5.0
appVersion: "1.5.0"
