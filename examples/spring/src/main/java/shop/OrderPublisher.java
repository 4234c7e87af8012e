package shop;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.springframework.amqp.AmqpException;
import org.springframework.amqp.rabbit.connection.CorrelationData;
import org.springframework.amqp.rabbit.core.RabbitTemplate;
import org.springframework.stereotype.Component;

@Component
public class OrderPublisher {
  public record Order(String id, String customer, String text) {}

  private final RabbitTemplate template;

  OrderPublisher(RabbitTemplate template) {
    this.template = template;
  }

  /** Returns when the broker has confirmed all orders. After an exception, call again with the same orders: the queue drops duplicates. */
  public void publish(List<Order> orders) throws Exception {
    var all = new ArrayList<CorrelationData>();
    for (Order order : orders) {
      var sent = new CorrelationData();
      template.convertAndSend("", "jobs", order.text(), message -> {
        message.getMessageProperties().setMessageId(order.id());
        message.getMessageProperties().setHeader("customer", order.customer());
        return message;
      }, sent);
      all.add(sent);
    }
    for (CorrelationData sent : all) {
      if (!sent.getFuture().get(10, TimeUnit.SECONDS).ack()) throw new AmqpException("an order is not confirmed");
      if (sent.getReturned() != null) throw new AmqpException("an order has reached no queue");
    }
  }
}
