// Fan-out by Bun's own topics, for benches/measure: `sub <topic>` subscribes, `pub <topic> <data>` publishes.
const server = Bun.serve({
  hostname: '127.0.0.1',
  port: Number(process.argv[2]),
  fetch: (request) => (server.upgrade(request) ? undefined : new Response(null, { status: 400 })),
  websocket: {
    message(socket, text) {
      const [command, topic] = text.split(' ', 2);
      if (command === 'pub') return void server.publish(topic, text.slice(topic.length + 5));
      socket.subscribe(topic);
      socket.send('ok');
    },
  },
});
