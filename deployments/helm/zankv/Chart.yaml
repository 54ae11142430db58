apiVersion: v2
name: zankv
description: A distributed, durable key-value store behind the Redis protocol
type: application
version: 1.6.0
appVersion: "1.6.0"
